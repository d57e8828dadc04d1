#include "template/lex.h"

#include "base/buf.h"
#include "base/goquote.h"
#include "base/utf8.h"

#define TRIM_MARK  2 /* "- " behind the left delimiter, " -" before the right one */
#define CHAR_END   (-1)
#define QUOTED_MAX 60 /* of a bad number, in an error */

static const struct {
    const char *word;
    enum item_type type;
} keywords[] = {
    {".", ITEM_DOT},
    {"block", ITEM_BLOCK},
    {"break", ITEM_BREAK},
    {"continue", ITEM_CONTINUE},
    {"define", ITEM_DEFINE},
    {"else", ITEM_ELSE},
    {"end", ITEM_END},
    {"if", ITEM_IF},
    {"range", ITEM_RANGE},
    {"nil", ITEM_NIL},
    {"template", ITEM_TEMPLATE},
    {"with", ITEM_WITH},
};

void lex_init(struct lexer *l, struct slice text, struct slice left, struct slice right)
{
    *l = (struct lexer){.text = text,
                        .left = left.n ? left : SLICE_LIT("{{"),
                        .right = right.n ? right : SLICE_LIT("}}")};
}

static struct slice rest_at(const struct lexer *l, size_t pos)
{
    return slice_skip(l->text, pos < l->text.n ? pos : l->text.n);
}

/* The character at pos, or CHAR_END. */
static int32_t char_at(const struct lexer *l, size_t pos, size_t *ret_n)
{
    struct slice rest = rest_at(l, pos);

    *ret_n = 0;
    return rest.n ? (int32_t)utf8_decode(rest, ret_n) : CHAR_END;
}

static int32_t peek(const struct lexer *l)
{
    size_t n;

    return char_at(l, l->pos, &n);
}

static int32_t next(struct lexer *l)
{
    size_t n;
    int32_t c = char_at(l, l->pos, &n);

    l->pos += n;
    return c;
}

static bool is_space(int32_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Letters beyond ASCII are told by what they are not: spaces and controls. */
static bool is_word(int32_t c)
{
    if (c < 0x80)
        return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
               (c >= 'A' && c <= 'Z');
    return go_printable((uint32_t)c) && c != UTF8_REPLACE;
}

static bool accept(struct lexer *l, const char *bytes)
{
    int32_t c = peek(l);

    if (c <= 0 || c >= 0x80 || !strchr(bytes, c))
        return false;
    l->pos++;
    return true;
}

static void accept_run(struct lexer *l, const char *bytes)
{
    while (accept(l, bytes))
        ;
}

static struct item emit(struct lexer *l, enum item_type type)
{
    struct item i = {type, l->start, slice_of(l->text.p + l->start, l->pos - l->start)};

    l->start = l->pos;
    return i;
}

static struct item fail(struct lexer *l, const char *text)
{
    snprintf(l->error, sizeof l->error, "%s", text);
    l->ended = true;
    return (struct item){ITEM_ERROR, l->start, slice_str(l->error)};
}

/* "U+20AC '€'", as Go's %#U. */
static struct item fail_char(struct lexer *l, const char *what, int32_t c)
{
    uint8_t bytes[UTF8_MAX];
    char text[LEX_ERROR_MAX];
    size_t n = c < 0 ? 0 : utf8_encode((uint32_t)c, bytes);

    snprintf(text, sizeof text, go_printable((uint32_t)c) ? "%s U+%04X '%.*s'" : "%s U+%04X", what,
             (unsigned)c, (int)n, (const char *)bytes);
    return fail(l, text);
}

static struct item fail_number(struct lexer *l)
{
    char text[LEX_ERROR_MAX];
    struct buf quoted;

    buf_init(&quoted, sizeof text);
    struct slice number = slice_of(l->text.p + l->start, l->pos - l->start);
    number.n = number.n < QUOTED_MAX ? number.n : QUOTED_MAX;
    go_quote(&quoted, number);
    snprintf(text, sizeof text, "bad number syntax: %.*s", (int)quoted.n, (const char *)quoted.p);
    buf_deinit(&quoted);
    return fail(l, text);
}

/* Whether the right delimiter comes here, and whether blanks before and behind it are to go. */
static bool at_right(const struct lexer *l, size_t pos, bool *ret_trim)
{
    struct slice rest = rest_at(l, pos);

    *ret_trim = rest.n >= TRIM_MARK && is_space(rest.p[0]) && rest.p[1] == '-' &&
                slice_starts(slice_skip(rest, TRIM_MARK), l->right);
    return *ret_trim || slice_starts(rest, l->right);
}

static size_t blanks_at(const struct lexer *l, size_t pos)
{
    size_t n = 0;

    while (pos + n < l->text.n && is_space(l->text.p[pos + n]))
        n++;
    return n;
}

static struct item lex_right(struct lexer *l)
{
    bool trim;

    at_right(l, l->pos, &trim);
    if (trim)
        l->start = l->pos += TRIM_MARK;
    l->pos += l->right.n;
    struct item i = emit(l, ITEM_RIGHT);
    if (trim)
        l->start = l->pos += blanks_at(l, l->pos);
    l->inside = false;
    return i;
}

/* Passes over the comment at pos, which is that of its sign. 0, or the item that says what is
 * wrong. */
static bool skip_comment(struct lexer *l, struct item *ret_error)
{
    struct slice rest = rest_at(l, l->pos + 2);
    const uint8_t *end = memmem(rest.p, rest.n, "*/", 2);
    bool trim;

    if (!end) {
        *ret_error = fail(l, "unclosed comment");
        return false;
    }
    l->pos = (size_t)(end - l->text.p) + 2;
    if (!at_right(l, l->pos, &trim)) {
        *ret_error = fail(l, "comment ends before closing delimiter");
        return false;
    }
    l->pos += (trim ? TRIM_MARK : 0) + l->right.n;
    if (trim)
        l->pos += blanks_at(l, l->pos);
    l->start = l->pos;
    return true;
}

/* Text up to the next action, then the action's delimiter; comments are passed over. */
static struct item lex_text(struct lexer *l)
{
    struct item error;

    for (;;) {
        struct slice rest = rest_at(l, l->pos);
        const uint8_t *left = rest.n ? memmem(rest.p, rest.n, l->left.p, l->left.n) : NULL;
        if (!left) {
            l->pos = l->text.n;
            return emit(l, l->pos > l->start ? ITEM_TEXT : ITEM_EOF);
        }
        size_t at = (size_t)(left - l->text.p), behind = at + l->left.n;
        bool trim =
            behind + 1 < l->text.n && l->text.p[behind] == '-' && is_space(l->text.p[behind + 1]);
        size_t end = at;
        while (trim && end > l->start && is_space(l->text.p[end - 1]))
            end--;
        if (end > l->start) {
            l->pos = end;
            struct item i = emit(l, ITEM_TEXT);
            l->start = l->pos = at;
            return i;
        }
        l->start = at;
        l->pos = behind + (trim ? TRIM_MARK : 0);
        if (!slice_starts(rest_at(l, l->pos), SLICE_LIT("/*"))) {
            l->inside = true;
            l->parens = 0;
            size_t inside = l->pos;
            l->pos = behind;
            struct item i = emit(l, ITEM_LEFT);
            l->start = l->pos = inside;
            return i;
        }
        l->start = l->pos;
        if (!skip_comment(l, &error))
            return error;
    }
}

static struct item lex_space(struct lexer *l)
{
    bool trim;

    while (is_space(peek(l))) {
        /* The last blank may belong to " -}}". */
        if (at_right(l, l->pos, &trim) && trim)
            return l->pos > l->start ? emit(l, ITEM_SPACE) : lex_right(l);
        l->pos++;
    }
    return emit(l, ITEM_SPACE);
}

/* Whether a word may end here. */
static bool at_terminator(const struct lexer *l)
{
    int32_t c = peek(l);

    return c == CHAR_END || is_space(c) || (c > 0 && c < 0x80 && strchr(".,|:)(", c)) ||
           slice_starts(rest_at(l, l->pos), l->right);
}

static struct item lex_word(struct lexer *l, enum item_type type)
{
    while (is_word(peek(l)))
        next(l);
    if (!at_terminator(l))
        return fail_char(l, "bad character", peek(l));
    struct item i = emit(l, type);
    if (type != ITEM_IDENTIFIER)
        return i;
    for (size_t k = 0; k < sizeof keywords / sizeof keywords[0]; k++)
        if (slice_eq_str(i.val, keywords[k].word))
            i.type = keywords[k].type;
    if (slice_eq_str(i.val, "true") || slice_eq_str(i.val, "false"))
        i.type = ITEM_BOOL;
    return i;
}

/* Behind a dot or a dollar, which may stand alone. */
static struct item lex_name(struct lexer *l, enum item_type type, enum item_type alone)
{
    return at_terminator(l) ? emit(l, alone) : lex_word(l, type);
}

static bool scan_number(struct lexer *l)
{
    static const char any_digit[] = "0123456789_";
    const char *digits = any_digit;
    bool hex = false, decimal = true;

    accept(l, "+-");
    if (accept(l, "0")) {
        if ((hex = accept(l, "xX")))
            digits = "0123456789abcdefABCDEF_";
        else if (accept(l, "oO"))
            digits = "01234567_";
        else if (accept(l, "bB"))
            digits = "01_";
        decimal = digits == any_digit;
    }
    accept_run(l, digits);
    if (accept(l, "."))
        accept_run(l, digits);
    if ((decimal && accept(l, "eE")) || (hex && accept(l, "pP"))) {
        accept(l, "+-");
        accept_run(l, any_digit);
    }
    if (is_word(peek(l))) {
        next(l);
        return false;
    }
    return true;
}

static struct item lex_number(struct lexer *l)
{
    int32_t behind;

    if (!scan_number(l))
        return fail_number(l);
    behind = peek(l);
    return behind == '+' || behind == '-' ? fail_number(l) : emit(l, ITEM_NUMBER);
}

/* Up to the quote that ends it, past what a backslash stands before. */
static struct item lex_quoted(struct lexer *l, int32_t quote, enum item_type type,
                              const char *unended)
{
    for (;;) {
        int32_t c = next(l);
        if (c == quote)
            return emit(l, type);
        if (c == '\\' && type != ITEM_RAW_STRING)
            c = next(l);
        if (c == CHAR_END || (c == '\n' && type != ITEM_RAW_STRING))
            return fail(l, unended);
    }
}

static struct item lex_paren(struct lexer *l, int32_t c)
{
    l->parens += c == '(' ? 1 : -1;
    if (l->parens < 0)
        return fail(l, "unexpected right paren");
    return emit(l, c == '(' ? ITEM_LEFT_PAREN : ITEM_RIGHT_PAREN);
}

static struct item lex_sign(struct lexer *l, int32_t c)
{
    switch (c) {
    case '=':
        return emit(l, ITEM_ASSIGN);
    case ':':
        return next(l) == '=' ? emit(l, ITEM_DECLARE) : fail(l, "expected :=");
    case '|':
        return emit(l, ITEM_PIPE);
    case '"':
        return lex_quoted(l, '"', ITEM_STRING, "unterminated quoted string");
    case '`':
        return lex_quoted(l, '`', ITEM_RAW_STRING, "unterminated raw quoted string");
    case '\'':
        return lex_quoted(l, '\'', ITEM_CHAR_CONSTANT, "unterminated character constant");
    case '$':
        return lex_name(l, ITEM_VARIABLE, ITEM_VARIABLE);
    case '(':
    case ')':
        return lex_paren(l, c);
    default:
        if (c > ' ' && c < 0x7f)
            return emit(l, ITEM_CHAR);
        return fail_char(l, "unrecognized character in action:", c);
    }
}

static struct item lex_inside(struct lexer *l)
{
    bool trim;

    if (at_right(l, l->pos, &trim))
        return l->parens == 0 ? lex_right(l) : fail(l, "unclosed left paren");
    int32_t c = next(l), behind = peek(l);

    if (c == CHAR_END)
        return fail(l, "unclosed action");
    if (is_space(c)) {
        l->pos--;
        return lex_space(l);
    }
    if (c == '.' && behind != CHAR_END && (behind < '0' || behind > '9'))
        return lex_name(l, ITEM_FIELD, ITEM_DOT);
    if (c == '.' || c == '+' || c == '-' || (c >= '0' && c <= '9')) {
        l->pos--;
        return lex_number(l);
    }
    return is_word(c) ? lex_word(l, ITEM_IDENTIFIER) : lex_sign(l, c);
}

struct item lex_next(struct lexer *l)
{
    if (l->ended)
        return (struct item){ITEM_EOF, l->text.n, SLICE_EMPTY};
    return l->inside ? lex_inside(l) : lex_text(l);
}
