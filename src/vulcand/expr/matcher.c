#include "vulcand/expr/matcher.h"

#include <ctype.h>

#include "template/regex.h"

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? c | 0x20 : c;
}

int matcher_input_init(struct matcher_input *in, const struct request_view *rq)
{
    bool in_brackets = false;
    size_t n = 0;

    for (; n < rq->host.n && (in_brackets || rq->host.p[n] != ':'); n++) {
        uint8_t c = rq->host.p[n];
        if (n == MATCHER_HOST_MAX)
            return ERR_MALFORMED;
        in_brackets = c == '[' || (in_brackets && c != ']');
        in->host[n] = lower(c);
    }
    in->request = rq;
    in->host_len = n;
    return 0;
}

struct slice matcher_input_part(const struct matcher_input *in, enum matcher_part part,
                                const char *header)
{
    if (part == MATCHER_HOST)
        return slice_of(in->host, in->host_len);
    if (part == MATCHER_HEADER) {
        struct slice value = request_header(in->request, header);
        return value.p ? value : SLICE_LIT("");
    }
    return part == MATCHER_PATH ? in->request->path : in->request->method;
}

/* Returns the byte for what stands between < and >, or 0 if that is no wildcard. */
static char wildcard(struct slice inside)
{
    static const char *const types[] = {
        [MATCHER_STRING] = "string:", [MATCHER_INT] = "int:", [MATCHER_REST] = "path:"};
    const uint8_t *colon = memchr(inside.p, ':', inside.n);

    if (!colon)
        return MATCHER_STRING;
    if (colon != memrchr(inside.p, ':', inside.n))
        return 0;
    for (int type = MATCHER_STRING; type <= MATCHER_REST; type++)
        if (slice_starts(inside, slice_str(types[type])))
            return (char)type;
    return 0;
}

/* Replaces each wildcard with its byte, in place. */
static int compile_pattern(char *text, struct err *e)
{
    const char *last_close = strrchr(text, '>');
    char *out = text;

    if (!*text)
        return err_say(e, -EINVAL, "the pattern is empty");
    for (const char *in = text; *in; in++) {
        if ((uint8_t)*in <= MATCHER_REST)
            return err_say(e, -EINVAL, "the pattern has a control character");
        if (*in != '<' || in[1] == '>' || !last_close || last_close < in) {
            *out++ = *in;
            continue;
        }
        size_t n = strcspn(in + 1, ">");
        char type = wildcard(slice_of(in + 1, n));
        if (!type)
            return err_say(e, -EINVAL,
                           "<%.*s> is none of <NAME>, <string:NAME>, <int:NAME> and <path:NAME>",
                           (int)n, in + 1);
        *out++ = type;
        in += n + 1;
    }
    *out = 0;
    return 0;
}

static bool pattern_matches(const char *pattern, struct slice s, uint8_t separator)
{
    size_t at = 0;

    for (; *pattern; pattern++) {
        uint8_t c = (uint8_t)*pattern;
        size_t begin = at;
        if (c > MATCHER_REST) {
            if (at == s.n || s.p[at] != c)
                return false;
            at++;
            continue;
        }
        for (; at < s.n && (c == MATCHER_REST || s.p[at] != separator); at++)
            if (c == MATCHER_INT && !isdigit(s.p[at]))
                return false;
        /* As in the original, a number may be empty only before a separator. */
        if (c == MATCHER_INT && begin == s.n)
            return false;
    }
    return at == s.n;
}

/* Returns whether a | may stand outside all groups. In doubt the answer is yes. */
static bool may_have_alternatives(const char *regexp)
{
    int depth = 0;

    if (!strchr(regexp, '|'))
        return false;
    if (strpbrk(regexp, "[\\") || strstr(regexp, "(?") || strstr(regexp, "(*"))
        return true;
    for (; *regexp && (*regexp != '|' || depth > 0); regexp++)
        depth += (*regexp == '(') - (*regexp == ')');
    return *regexp == '|';
}

/* Reduces m->text, a valid regular expression, to the literal at its beginning. Returns whether
 * finding that literal is the same as matching, as it is for the usual "/api/.*". */
static bool keep_literal(struct matcher *m)
{
    const char *in = m->text;
    char *out = m->text;

    m->is_prefix = true;
    m->is_floating = *in != '^';
    if (may_have_alternatives(in)) {
        *out = 0;
        return false;
    }
    in += *in == '^';
    bool skips = strncmp(in, ".*", 2) == 0 || strncmp(in, ".+", 2) == 0;
    m->is_floating |= skips;
    for (in += skips ? 2 : 0;; in++) {
        if (*in == '\\' && ispunct((uint8_t)in[1]))
            in++;
        else if (!isgraph((uint8_t)*in) || strchr("\\^$.|?*+()[]{}", *in))
            break;
        *out++ = *in;
    }
    bool is_all = !skips && (!*in || strcmp(in, ".*") == 0);
    /* Anything else may be a quantifier, or hide one, that makes the last character optional. */
    bool keeps_last = !*in || strchr(".$[", *in) || (*in == '(' && !strchr("?*", in[1]));
    out -= !keeps_last && out > m->text;
    *out = 0;
    return is_all;
}

int matcher_init(struct matcher *m, enum matcher_part part, const char *header, const char *pattern,
                 bool is_regexp, struct err *e)
{
    *m =
        (struct matcher){part, .header = header ? xstrdup(header) : NULL, .text = xstrdup(pattern)};
    /* The original lowers regular expressions too, which turns \D into \d. */
    for (char *c = m->text; part == MATCHER_HOST && *c; c++)
        *c = (char)lower((uint8_t)*c);
    if (!is_regexp)
        return compile_pattern(m->text, e);
    if (regex_new_bounded(slice_str(m->text), &m->regex, e) < 0)
        return err_wrap(e, -EINVAL, "bad regular expression");
    if (keep_literal(m))
        regex_free(take_ptr(&m->regex));
    return 0;
}

void matcher_deinit(struct matcher *m)
{
    free(m->header);
    free(m->text);
    regex_free(m->regex);
}

int matcher_test(const struct matcher *m, const struct matcher_input *in)
{
    struct slice s = matcher_input_part(in, m->part, m->header);

    if (!m->is_prefix)
        return pattern_matches(m->text, s, matcher_separator(m->part));
    struct slice literal = slice_str(m->text);
    if (m->is_floating ? !memmem(s.p, s.n, literal.p, literal.n) : !slice_starts(s, literal))
        return 0;
    return m->regex ? regex_match(m->regex, s, NULL) : 1;
}
