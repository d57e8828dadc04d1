/* Fuzzes the stored record and the CA's response to each step. Whatever the input, the certificate
 * must not be lost, and the resulting record must be storable. */
#include "vulcand/acme/messages.h"
#include "vulcand/acme/plan.h"

#define NOW_S 1800000000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const types[] = {"http-01", "dns-01", NULL};
    static EVP_PKEY *key;
    struct acme_response response = {.location = "o",
                                     .body = slice_of(data, MIN(size, (size_t)ACME_RESPONSE_MAX))};
    struct acme_record r;
    struct json *json;
    struct err e;

    ACME_ARENA(a);
    key = key ?: pkey_generate(PKEY_EC, 256);
    if (acme_record_read(&a, response.body, &r, &e) == 0) {
        (void)acme_plan_name(&r, &(struct acme_load){0}, 0, NOW_S);
        (void)acme_certificate_id(&a, r.chain);
        (void)acme_is_contact_refused(&r);
    }
    if (json_parse(&a, response.body, &json, &e) == 0)
        response.json = json;
    (void)acme_profile_problem(&a, response.json, "shortlived");
    for (enum acme_step step = ACME_AUTHORIZE; step < ACME_FORGET; step++)
        for (response.status = 200; response.status <= 400; response.status += 200) {
            r = (struct acme_record){.key = "old", .chain = "old", .order.key = "new"};
            acme_advance(&r, step, &response,
                         &(struct acme_context){&a, "a.test", "print", types, key, NOW_S});
            cleanup_free char *text = acme_record_write(&r);

            assert(acme_record_read(&a, slice_str(text), &r, &e) == 0);
            assert(step == ACME_REGISTER || slice_eq_str(SLICE_LIT("old"), r.chain));
        }
    return 0;
}
