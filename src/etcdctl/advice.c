#include "etcdctl/advice.h"

#include "base/util.h"

#define NO_TLS     "This server seems to have no TLS: give its endpoint with http://"
#define OTHER_NAME "The server's certificate is for another name: use that one in --endpoints."
#define UNTRUSTED(flag)                                                                            \
    "Give the certificate of the authority that signed the server's with " flag "."
#define WHO(flags) "The server wants a client certificate that it trusts: give one with " flags "."

static const struct {
    const char *words, *v3, *v2;
} known[] = {
    {"wrong version number", NO_TLS ", and no --cacert or --cert.", NO_TLS "."},
    {"address mismatch", OTHER_NAME, OTHER_NAME},
    {"hostname mismatch", OTHER_NAME, OTHER_NAME},
    {"unable to get local issuer", UNTRUSTED("--cacert"), UNTRUSTED("--ca-file")},
    {"self-signed certificate", UNTRUSTED("--cacert"), UNTRUSTED("--ca-file")},
    {"certificate required", WHO("--cert and --key"), WHO("--cert-file and --key-file")},
    {"alert bad certificate", WHO("--cert and --key"), WHO("--cert-file and --key-file")},
    {"alert unknown ca", WHO("--cert and --key"), WHO("--cert-file and --key-file")},
};

const char *advice_for_tls(const char *failure, bool v2)
{
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (strstr(failure, known[i].words))
            return v2 ? known[i].v2 : known[i].v3;
    return NULL;
}
