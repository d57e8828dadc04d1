#include "web/web.h"

/* The page may load only the program's own files, and no string can become markup or code. */
#define POLICY                                                                                     \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "                    \
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "            \
    "require-trusted-types-for 'script'; trusted-types 'none'"

const struct web_file *web_find(const struct web_file *files, struct slice path)
{
    const struct slice assets = SLICE_LIT("assets/");
    const struct slice name =
        slice_starts(path, assets) ? slice_skip(path, assets.n) : SLICE_LIT("index.html");

    for (const struct web_file *f = files; f->name; f++)
        if (slice_eq_str(name, f->name))
            return f;
    return NULL;
}

size_t web_headers(const struct web_file *file, struct http_header *h, size_t n)
{
    const char *const own[WEB_HEADERS][2] = {
        {"content-type", file->type},          {"content-security-policy", POLICY},
        {"x-content-type-options", "nosniff"}, {"referrer-policy", "no-referrer"},
        {"cache-control", "no-store"},
    };

    for (size_t i = 0; i < WEB_HEADERS; i++)
        if (!http_headers_get(h, n, own[i][0]).p)
            h[n++] = (struct http_header){slice_str(own[i][0]), slice_str(own[i][1])};
    return n;
}
