#include "fleet/backup/s3_name.h"

#include <fnmatch.h>

#include "fleet/backup/archive.h"
#include "wire/http/http_url.h"

#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

#define LOCATION_MAX 1024 /* S3 allows a key so many bytes. */
#define LABEL_MAX    63 /* Buckets and regions become labels in DNS, and error codes are shorter. */

/* Whether the path is safe in a URL as it is. It is not escaped, and libcurl would drop the
 * segments "." and "..". */
static bool is_plain_path(const char *path)
{
    return !path[strspn(path, ALNUM "-_./")] && !strstr(path, "//") && !strstr(path, "/.");
}

int s3_location_check(const char *value, struct err *e)
{
    if (!slice_starts(slice_str(value), SLICE_LIT(S3_SCHEME)))
        return err_say(e, ERR_USAGE, "expected s3://BUCKET/PREFIX");
    const char *bucket = value + strlen(S3_SCHEME);
    const size_t n = strcspn(bucket, "/");
    if (n == 0 || n > LABEL_MAX || strlen(bucket) > LOCATION_MAX)
        return err_say(e, ERR_USAGE,
                       "a bucket's name has 1 to %d bytes, and at most %d with its path", LABEL_MAX,
                       LOCATION_MAX);
    if (!is_plain_path(bucket - 1))
        return err_say(e, ERR_USAGE,
                       "each part after s3:// consists of letters, digits, '-', '_' and '.', and "
                       "does not begin with '.'");
    return 0;
}

int s3_endpoint_check(const char *value, struct err *e)
{
    struct http_url url;

    if (http_url_parse(value, &url) == 0 && is_plain_path((const char *)url.target.p))
        return 0;
    return err_say(e, ERR_USAGE, "expected an endpoint such as https://s3.example.com:9000");
}

int s3_region_check(const char *value, struct err *e)
{
    const size_t n = strspn(value, ALNUM "-_");

    if (n > 0 && n <= LABEL_MAX && !value[n])
        return 0;
    return err_say(e, ERR_USAGE, "expected a region such as " S3_DEFAULT_REGION);
}

int s3_credentials_check(const char *value, struct err *e)
{
    const char *colon = strchr(value, ':');
    bool good = colon && colon > value && colon[1] && colon[1] != ':';

    for (const char *p = value; *p; p++)
        good &= *p > ' ' && *p <= '~';
    good &= *value != '"' && *value != '\'';
    return good ? 0
                : err_say(e, ERR_USAGE,
                          "expected ACCESS_KEY_ID:SECRET_ACCESS_KEY, without spaces or quotes");
}

const char *s3_url(struct arena *a, const char *endpoint, const char *region, const char *location)
{
    const struct slice base = slice_trim(slice_str(endpoint), "/");
    const char *path = location + strlen(S3_SCHEME);
    const int n = (int)strcspn(path, "/._");

    if (base.n)
        return text_fmt(a, "%.*s/%s", SLICE_ARG(base), path);
    /* A bucket with a dot or an underscore in its name goes into the URL's path, because Amazon's
     * wildcard certificate covers only names that are one DNS label. */
    if (path[n] == '/')
        return text_fmt(a, "https://%.*s.s3.%s.amazonaws.com%s", n, path, region, path + n);
    return text_fmt(a, "https://s3.%s.amazonaws.com/%s", region, path);
}

const char *s3_error_code(struct arena *a, const char *body)
{
    const char *tag = strstr(body, "<Code>"), *code = tag ? tag + strlen("<Code>") : "";

    return text_ascii(a, slice_of(code, strspn(code, ALNUM)), LABEL_MAX);
}

int s3_ca_file_check(const char *value, struct err *e)
{
    return *value == '/' ? 0 : err_say(e, ERR_USAGE, "expected an absolute path on the servers");
}

/* Returns the text of the next XML element with that tag, or NULL, and moves *rest past the
 * element's beginning. */
static const char *next_element(struct arena *a, const char **rest, const char *tag)
{
    const char *found = strstr(*rest, tag);

    if (!found)
        return NULL;
    *rest = found + strlen(tag);
    return text_copy(a, slice_of(*rest, strcspn(*rest, "<")));
}

int s3_read_listing(struct arena *a, const char *body, struct json *keys, const char **ret_token,
                    struct err *e)
{
    const char *rest = body;

    if (!strstr(body, "</ListBucketResult>"))
        return err_say(e, ERR_MALFORMED, "the store's response is no list of objects");
    for (const char *key; (key = next_element(a, &rest, "<Key>"));) {
        const char *slash = strrchr(key, '/');
        if (is_plain_path(key) && fnmatch("stead-*-????????T??????Z" ARCHIVE_SUFFIX_GLOB,
                                          slash ? slash + 1 : key, FNM_EXTMATCH) == 0)
            json_add(keys, json_cstr(a, key));
    }
    rest = body;
    *ret_token = next_element(a, &rest, "<NextContinuationToken>") ?: "";
    if (!strstr(body, "<IsTruncated>true<"))
        *ret_token = "";
    else if (!**ret_token)
        return err_say(e, ERR_MALFORMED, "the store's list is cut short, and cannot be continued");
    return 0;
}
