#include "template/gotime.h"

#include <strings.h>

#include "base/clock.h"

#define ZERO_TIME_S   (-62135596800LL) /* January 1 of the year 1 */
#define SECONDS_MAX   (1LL << 45) /* A million years from 1970: no calculation here overflows. */
#define DATE_STEP_MAX 100000000   /* The years, months or days that fit into a struct tm. */

enum { AT_SECONDS, AT_NS, AT_OFFSET, AT_ZONE, FIELDS }; /* of a struct value without named fields */

static const char *const months[] = {"January",   "February", "March",    "April",
                                     "May",       "June",     "July",     "August",
                                     "September", "October",  "November", "December"};
static const char *const days[] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                   "Thursday", "Friday", "Saturday"};

/* A moment taken apart. */
struct parts {
    struct tm tm;
    int64_t seconds, offset;
    int ns;
    struct slice zone;
};

static struct parts parts_of(const struct value_struct *s)
{
    struct parts p = {.seconds = s->fields[AT_SECONDS].i,
                      .ns = (int)s->fields[AT_NS].i,
                      .offset = s->fields[AT_OFFSET].i,
                      .zone = s->fields[AT_ZONE].s};
    time_t there = p.seconds + p.offset;

    gmtime_r(&there, &p.tm);
    return p;
}

/* "+01:00": digits behind the sign 2, 4 or 6, with colons or without. */
static int put_offset(struct buf *out, int64_t offset, int digits, bool colons)
{
    int64_t s = offset < 0 ? -offset : offset;
    const char *colon = colons ? ":" : "";
    int r = buf_printf(out, "%c%02d", offset < 0 ? '-' : '+', (int)(s / 3600));

    if (r == 0 && digits > 2)
        r = buf_printf(out, "%s%02d", colon, (int)(s / 60 % 60));
    if (r == 0 && digits > 4)
        r = buf_printf(out, "%s%02d", colon, (int)(s % 60));
    return r;
}

/*
 * Layouts.
 */

enum piece {
    MONTH,
    MON,
    MONTH_1,
    MONTH_01,
    WEEKDAY,
    DAY_SHORT,
    DAY_2,
    DAY__2,
    DAY_02,
    DAY_002,
    DAY___2,
    HOUR_15,
    HOUR_3,
    HOUR_03,
    MINUTE_4,
    MINUTE_04,
    SECOND_5,
    SECOND_05,
    YEAR_2006,
    YEAR_06,
    NOON_PM,
    NOON_pm,
    ZONE,
    OFFSET /* and on: see below */
};
/* Longer pieces before those they begin with. */
static const struct {
    const char *text;
    uint8_t piece;
    bool word; /* not when a small letter follows: "Janet" */
    uint8_t digits;
    bool colons, z; /* of an offset; z: Z in UTC */
} pieces[] = {
    {"January", MONTH},
    {"Jan", MON, true},
    {"Monday", WEEKDAY},
    {"Mon", DAY_SHORT, true},
    {"MST", ZONE},
    {"002", DAY_002},
    {"01", MONTH_01},
    {"02", DAY_02},
    {"03", HOUR_03},
    {"04", MINUTE_04},
    {"05", SECOND_05},
    {"06", YEAR_06},
    {"15", HOUR_15},
    {"1", MONTH_1},
    {"2006", YEAR_2006},
    {"2", DAY_2},
    {"__2", DAY___2},
    {"_2", DAY__2},
    {"3", HOUR_3},
    {"4", MINUTE_4},
    {"5", SECOND_5},
    {"PM", NOON_PM},
    {"pm", NOON_pm},
    {"-07:00:00", OFFSET, false, 6, true},
    {"-070000", OFFSET, false, 6},
    {"-07:00", OFFSET, false, 4, true},
    {"-0700", OFFSET, false, 4},
    {"-07", OFFSET, false, 2},
    {"Z07:00:00", OFFSET, false, 6, true, true},
    {"Z070000", OFFSET, false, 6, false, true},
    {"Z07:00", OFFSET, false, 4, true, true},
    {"Z0700", OFFSET, false, 4, false, true},
    {"Z07", OFFSET, false, 2, false, true},
};

static int put_piece(struct buf *out, const struct parts *p, size_t i)
{
    const struct tm *t = &p->tm;
    int year = t->tm_year + 1900, hour = t->tm_hour % 12 ? t->tm_hour % 12 : 12;

    switch (pieces[i].piece) {
    case MONTH:
        return buf_append_str(out, months[t->tm_mon]);
    case MON:
        return buf_append(out, months[t->tm_mon], 3);
    case WEEKDAY:
        return buf_append_str(out, days[t->tm_wday]);
    case DAY_SHORT:
        return buf_append(out, days[t->tm_wday], 3);
    case ZONE:
        return p->zone.n ? buf_append_slice(out, p->zone)
                         : put_offset(out, p->offset, p->offset % 3600 ? 4 : 2, false);
    case NOON_PM:
        return buf_append_str(out, t->tm_hour >= 12 ? "PM" : "AM");
    case NOON_pm:
        return buf_append_str(out, t->tm_hour >= 12 ? "pm" : "am");
    case OFFSET:
        if (pieces[i].z && p->offset == 0)
            return buf_append_byte(out, 'Z');
        return put_offset(out, p->offset, pieces[i].digits, pieces[i].colons);
    default:
        break;
    }
    const struct {
        const char *format;
        int v;
    } numbers[] = {
        [MONTH_1] = {"%d", t->tm_mon + 1},
        [MONTH_01] = {"%02d", t->tm_mon + 1},
        [DAY_2] = {"%d", t->tm_mday},
        [DAY__2] = {"%2d", t->tm_mday},
        [DAY_02] = {"%02d", t->tm_mday},
        [DAY_002] = {"%03d", t->tm_yday + 1},
        [DAY___2] = {"%3d", t->tm_yday + 1},
        [HOUR_15] = {"%02d", t->tm_hour},
        [HOUR_3] = {"%d", hour},
        [HOUR_03] = {"%02d", hour},
        [MINUTE_4] = {"%d", t->tm_min},
        [MINUTE_04] = {"%02d", t->tm_min},
        [SECOND_5] = {"%d", t->tm_sec},
        [SECOND_05] = {"%02d", t->tm_sec},
        [YEAR_2006] = {"%04d", year},
        [YEAR_06] = {"%02d", year % 100},
    };
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* those right above */
    return buf_printf(out, numbers[pieces[i].piece].format, numbers[pieces[i].piece].v);
#pragma GCC diagnostic pop
}

static bool is_digit(struct slice s, size_t at)
{
    return at < s.n && s.p[at] >= '0' && s.p[at] <= '9';
}

/* ".000" or ".999" (then without zeros at the end), also with a comma: its length, or 0. */
static size_t fraction(struct slice s)
{
    size_t n = 1;

    if (s.n < 2 || (s.p[0] != '.' && s.p[0] != ',') || (s.p[1] != '0' && s.p[1] != '9'))
        return 0;
    while (n < s.n && s.p[n] == s.p[1])
        n++;
    return is_digit(s, n) || n > 10 ? 0 : n;
}

static int put_fraction(struct buf *out, struct slice layout, size_t n, int ns)
{
    char digits[16];

    snprintf(digits, sizeof digits, "%09d", ns);
    size_t len = n - 1;
    while (layout.p[1] == '9' && len > 0 && digits[len - 1] == '0')
        len--;
    return len == 0 ? 0 : buf_printf(out, "%c%.*s", layout.p[0], (int)len, digits);
}

static bool fits(struct slice layout, size_t i)
{
    size_t n = strlen(pieces[i].text);

    return slice_starts(layout, slice_str(pieces[i].text)) &&
           !(pieces[i].word && layout.n > n && layout.p[n] >= 'a' && layout.p[n] <= 'z');
}

/* The piece that the layout begins with, or ARRAY_LEN(pieces). "_2006" is a sign and the year. */
static size_t piece_at(struct slice layout)
{
    size_t i = slice_starts(layout, SLICE_LIT("_2006")) ? ARRAY_LEN(pieces) : 0;

    while (i < ARRAY_LEN(pieces) && !fits(layout, i))
        i++;
    return i;
}

static int format(struct buf *out, const struct parts *p, struct slice layout)
{
    int r = 0;

    while (layout.n && r == 0) {
        const size_t i = piece_at(layout), n = fraction(layout);
        if (n) {
            r = put_fraction(out, layout, n, p->ns);
            layout = slice_skip(layout, n);
            continue;
        }
        if (i == ARRAY_LEN(pieces)) {
            r = buf_append_byte(out, layout.p[0]);
            layout = slice_skip(layout, 1);
        } else {
            r = put_piece(out, p, i);
            layout = slice_skip(layout, strlen(pieces[i].text));
        }
    }
    return r;
}

/*
 * The type.
 */

static int print(const struct value_struct *s, struct buf *out)
{
    struct parts p = parts_of(s);

    return format(out, &p, SLICE_LIT("2006-01-02 15:04:05.999999999 -0700 MST"));
}

static int return_formatted(struct template_call *c, const struct parts *p, struct slice layout)
{
    struct buf out;

    buf_init(&out, c->arena->max);
    int r = format(&out, p, layout), copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_format(struct template_call *c)
{
    struct parts p = parts_of(c->self);

    return return_formatted(c, &p, c->args[0].s);
}

int gotime_format_utc(struct template_call *c, uint64_t ns, struct slice layout)
{
    const time_t seconds = (time_t)(ns / NS_PER_S);
    struct parts p = {.seconds = seconds, .ns = (int)(ns % NS_PER_S), .zone = SLICE_LIT("UTC")};

    gmtime_r(&seconds, &p.tm);
    return return_formatted(c, &p, layout);
}

static int call_string(struct template_call *c)
{
    struct buf out;

    buf_init(&out, c->arena->max);
    int r = print(c->self, &out), copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_utc(struct template_call *c)
{
    struct parts p = parts_of(c->self);

    c->ret = value_time(c->arena, p.seconds, (uint32_t)p.ns, 0, "UTC");
    return c->ret.kind == VALUE_NONE ? -ENOBUFS : 0;
}

static int return_time(struct template_call *c, const struct parts *p)
{
    const char *zone = arena_dup(c->arena, p->zone.p, p->zone.n);

    if (p->seconds < -SECONDS_MAX || p->seconds > SECONDS_MAX)
        return template_fail(c, ERR_LIMIT, "the time is out of range");
    c->ret = zone ? value_time(c->arena, p->seconds, (uint32_t)p->ns, (int32_t)p->offset, zone)
                  : value_none();
    return c->ret.kind == VALUE_NONE ? -ENOBUFS : 0;
}

/* Whether the time is on this machine's clock, whose offset may be another at another time. */
static bool is_local(const struct parts *p)
{
    const time_t seconds = p->seconds;
    struct tm local;

    return localtime_r(&seconds, &local) && local.tm_gmtoff == p->offset &&
           slice_eq_str(p->zone, local.tm_zone);
}

/* Sets the moment from p->tm, on the machine's clock or at p->offset. */
static void settle(struct parts *p, bool local)
{
    p->tm.tm_isdst = -1;
    p->seconds = local ? mktime(&p->tm) : timegm(&p->tm) - p->offset;
    if (local && p->tm.tm_zone) {
        p->offset = p->tm.tm_gmtoff;
        p->zone = slice_str(p->tm.tm_zone);
    }
}

static int call_add_date(struct template_call *c)
{
    struct parts p = parts_of(c->self);
    const bool local = is_local(&p);

    for (size_t i = 0; i < c->n; i++)
        if (c->args[i].i < -DATE_STEP_MAX || c->args[i].i > DATE_STEP_MAX)
            return template_fail(c, ERR_LIMIT, "the time is out of range");
    p.tm.tm_year += (int)c->args[0].i;
    p.tm.tm_mon += (int)c->args[1].i;
    p.tm.tm_mday += (int)c->args[2].i;
    settle(&p, local);
    return return_time(c, &p);
}

static int call_location(struct template_call *c)
{
    const struct parts p = parts_of(c->self);

    c->ret = slice_eq_str(p.zone, "UTC") || !is_local(&p) ? value_str(p.zone) : value_cstr("Local");
    return 0;
}

int gotime_add(struct template_call *c, struct value time, int64_t ns)
{
    struct parts p = parts_of(time.st);
    const bool local = is_local(&p);
    const int64_t sum_ns = p.ns + ns % (int64_t)NS_PER_S + (int64_t)NS_PER_S;
    struct tm there;

    p.seconds += ns / (int64_t)NS_PER_S + sum_ns / (int64_t)NS_PER_S - 1;
    p.ns = (int)(sum_ns % (int64_t)NS_PER_S);
    if (local && localtime_r(&(time_t){p.seconds}, &there)) {
        p.offset = there.tm_gmtoff;
        p.zone = slice_str(there.tm_zone);
    }
    return return_time(c, &p);
}

bool gotime_unix(struct value v, int64_t *ret_s)
{
    if (v.kind != VALUE_STRUCT || v.st->type->text != print)
        return false;
    *ret_s = v.st->fields[AT_SECONDS].i;
    return true;
}

static int call_month(struct template_call *c)
{
    c->ret = value_cstr(months[parts_of(c->self).tm.tm_mon]);
    return 0;
}

static int call_weekday(struct template_call *c)
{
    c->ret = value_cstr(days[parts_of(c->self).tm.tm_wday]);
    return 0;
}

static int call_unix(struct template_call *c)
{
    c->ret = (struct value){.kind = VALUE_INT64, .i = c->self->fields[AT_SECONDS].i};
    return 0;
}

static int call_unix_nano(struct template_call *c)
{
    c->ret =
        (struct value){.kind = VALUE_INT64,
                       .u = c->self->fields[AT_SECONDS].u * NS_PER_S + c->self->fields[AT_NS].u};
    return 0;
}

#define CALL_PART(name, expression)                                                                \
    static int call_##name(struct template_call *c)                                                \
    {                                                                                              \
        struct parts p = parts_of(c->self);                                                        \
        c->ret = value_int(expression);                                                            \
        return 0;                                                                                  \
    }
CALL_PART(year, p.tm.tm_year + 1900)
CALL_PART(day, p.tm.tm_mday)
CALL_PART(hour, p.tm.tm_hour)
CALL_PART(minute, p.tm.tm_min)
CALL_PART(second, p.tm.tm_sec)
CALL_PART(nanosecond, p.ns)
CALL_PART(year_day, p.tm.tm_yday + 1)

struct value value_time(struct arena *a, int64_t seconds, uint32_t ns, int32_t offset_s,
                        const char *zone)
{
    static const struct template_func methods[] = {
        {"Format", "string", call_format},
        {"String", "", call_string},
        {"UTC", "", call_utc},
        {"AddDate", "int,int,int", call_add_date},
        {"Location", "", call_location},
        {"Unix", "", call_unix},
        {"UnixNano", "", call_unix_nano},
        {"Year", "", call_year},
        {"Month", "", call_month},
        {"Day", "", call_day},
        {"Hour", "", call_hour},
        {"Minute", "", call_minute},
        {"Second", "", call_second},
        {"Nanosecond", "", call_nanosecond},
        {"Weekday", "", call_weekday},
        {"YearDay", "", call_year_day},
        {NULL},
    };
    static const struct value_type type = {"time.Time", NULL, methods, print};
    struct value_struct *s = arena_alloc(a, sizeof *s);
    struct value *fields = arena_alloc(a, FIELDS * sizeof *fields);
    char *name = arena_dup(a, zone, strlen(zone));

    if (!s || !fields || !name)
        return value_none();
    fields[AT_SECONDS] = value_int(seconds);
    fields[AT_NS] = value_int(ns);
    fields[AT_OFFSET] = value_int(offset_s);
    fields[AT_ZONE] = value_cstr(name);
    *s = (struct value_struct){&type, fields};
    return value_of_struct(s);
}

/*
 * Parsing. Each function takes what it has read off the front of the text.
 */

struct scan {
    struct slice text;
    struct parts p;
    int year_day; /* from 1; 0: the text has none */
    int noon;     /* 1: AM, 2: PM; 0: the text has neither */
    bool has_offset, is_utc;
};

static bool scan_byte(struct scan *s, char c)
{
    const bool is_there = s->text.n && s->text.p[0] == (uint8_t)c;

    s->text = slice_skip(s->text, is_there);
    return is_there;
}

static bool scan_number(struct scan *s, size_t least, size_t most, int *ret)
{
    size_t n = 0;

    for (*ret = 0; n < most && is_digit(s->text, n); n++)
        *ret = *ret * 10 + s->text.p[n] - '0';
    s->text = slice_skip(s->text, n);
    return n >= least;
}

static bool scan_name(struct scan *s, const char *const *names, int count, bool is_short, int *ret)
{
    for (*ret = 0; *ret < count; (*ret)++) {
        const size_t n = is_short ? 3 : strlen(names[*ret]);
        if (s->text.n >= n && strncasecmp((const char *)s->text.p, names[*ret], n) == 0) {
            s->text = slice_skip(s->text, n);
            return true;
        }
    }
    return false;
}

/* Returns how many digits the fraction of a second has. */
static size_t scan_fraction(struct scan *s)
{
    size_t n = 0;

    if (!is_digit(s->text, 1) || (!scan_byte(s, '.') && !scan_byte(s, ',')))
        return 0;
    for (int unit = (int)NS_PER_S / 10; is_digit(s->text, n); n++, unit /= 10)
        s->p.ns += unit * (s->text.p[n] - '0');
    s->text = slice_skip(s->text, n);
    s->p.ns %= (int)NS_PER_S; /* A layout may have two fractions. */
    return n;
}

static bool scan_offset(struct scan *s, size_t i)
{
    if (pieces[i].z && scan_byte(s, 'Z'))
        return s->is_utc = true;
    const int sign = scan_byte(s, '-') ? -1 : scan_byte(s, '+');
    s->p.offset = 0;
    for (int digits = 0, unit = 3600, n; digits < pieces[i].digits; digits += 2, unit /= 60) {
        if ((digits && pieces[i].colons && !scan_byte(s, ':')) || !scan_number(s, 2, 2, &n) ||
            n > (digits ? 60 : 24))
            return false;
        s->p.offset += (int64_t)sign * unit * n;
    }
    return s->has_offset = sign != 0;
}

static bool scan_zone(struct scan *s)
{
    size_t n = 0;

    while (n < s->text.n && s->text.p[n] >= 'A' && s->text.p[n] <= 'Z')
        n++;
    s->p.zone = slice_of(s->text.p, n);
    s->is_utc |= slice_eq_str(s->p.zone, "UTC");
    s->text = slice_skip(s->text, n);
    return n >= 3 && n <= 5;
}

static bool scan_field(struct scan *s, enum piece piece)
{
    struct tm *t = &s->p.tm;
    const struct {
        int *field;
        size_t least, most, spaces; /* digits, and the spaces that may stand before them */
        int low, high, add;
    } rows[] = {
        [MONTH_1] = {&t->tm_mon, 1, 2, 0, 1, 12, -1},
        [MONTH_01] = {&t->tm_mon, 2, 2, 0, 1, 12, -1},
        [DAY_2] = {&t->tm_mday, 1, 2, 0, 1, 31},
        [DAY__2] = {&t->tm_mday, 1, 2, 1, 1, 31},
        [DAY_02] = {&t->tm_mday, 2, 2, 0, 1, 31},
        [DAY_002] = {&s->year_day, 3, 3, 0, 1, 366},
        [DAY___2] = {&s->year_day, 1, 3, 2, 1, 366},
        [HOUR_15] = {&t->tm_hour, 1, 2, 0, 0, 23},
        [HOUR_3] = {&t->tm_hour, 1, 2, 0, 0, 12},
        [HOUR_03] = {&t->tm_hour, 2, 2, 0, 0, 12},
        [MINUTE_4] = {&t->tm_min, 1, 2, 0, 0, 59},
        [MINUTE_04] = {&t->tm_min, 2, 2, 0, 0, 59},
        [SECOND_5] = {&t->tm_sec, 1, 2, 0, 0, 59},
        [SECOND_05] = {&t->tm_sec, 2, 2, 0, 0, 59},
        [YEAR_2006] = {&t->tm_year, 4, 4, 0, 0, 9999, -1900},
        [YEAR_06] = {&t->tm_year, 2, 2, 0, 0, 99},
    };
    int n;

    assert(piece < ARRAY_LEN(rows) && rows[piece].field);
    for (size_t i = 0; i < rows[piece].spaces; i++)
        scan_byte(s, ' ');
    if (!scan_number(s, rows[piece].least, rows[piece].most, &n))
        return false;
    *rows[piece].field = n + rows[piece].add + (piece == YEAR_06 && n < 69 ? 100 : 0);
    return n >= rows[piece].low && n <= rows[piece].high;
}

static bool scan_piece(struct scan *s, size_t i)
{
    static const char *const noons[] = {"AM", "PM"};
    const enum piece piece = pieces[i].piece;

    if (piece == MONTH || piece == MON)
        return scan_name(s, months, ARRAY_LEN(months), piece == MON, &s->p.tm.tm_mon);
    if (piece == WEEKDAY || piece == DAY_SHORT)
        return scan_name(s, days, ARRAY_LEN(days), piece == DAY_SHORT, &s->p.tm.tm_wday);
    if (piece == NOON_PM || piece == NOON_pm)
        return scan_name(s, noons, ARRAY_LEN(noons), false, &s->noon) && ++s->noon;
    if (piece == ZONE)
        return scan_zone(s);
    return piece == OFFSET ? scan_offset(s, i) : scan_field(s, piece);
}

/* Reads what the first part of the layout stands for, and takes that part off. */
static bool scan_next(struct scan *s, struct slice *layout)
{
    const size_t i = piece_at(*layout), digits = fraction(*layout);
    const struct slice was = *layout;

    *layout = slice_skip(was, digits ?: i < ARRAY_LEN(pieces) ? strlen(pieces[i].text) : 1);
    if (digits)
        return scan_fraction(s) == digits - 1 || was.p[1] == '9';
    if (i < ARRAY_LEN(pieces)) {
        const bool good = scan_piece(s, i);
        if ((pieces[i].piece == SECOND_5 || pieces[i].piece == SECOND_05) && !fraction(*layout))
            scan_fraction(s); /* It may follow the seconds without being in the layout. */
        return good;
    }
    if (was.p[0] != ' ')
        return scan_byte(s, (char)was.p[0]);
    const bool good = !s->text.n || s->text.p[0] == ' ';
    while (scan_byte(s, ' '))
        continue;
    while (layout->n && layout->p[0] == ' ')
        *layout = slice_skip(*layout, 1);
    return good;
}

/* Decides on which clock the time is, as time.ParseInLocation does with the local zone. */
static void settle_scanned(struct scan *s)
{
    struct parts *p = &s->p, local = *p;
    struct tm there;

    settle(&local, true);
    if (!s->is_utc && !s->has_offset && (!p->zone.n || slice_eq(p->zone, local.zone))) {
        *p = local;
        return;
    }
    p->offset = s->is_utc ? 0 : p->offset;
    settle(p, false);
    if (s->is_utc)
        p->zone = SLICE_LIT("UTC");
    else if (!p->zone.n && localtime_r(&(time_t){p->seconds}, &there) &&
             there.tm_gmtoff == p->offset)
        p->zone = slice_str(there.tm_zone);
}

int gotime_parse(struct arena *a, struct slice layout, struct slice text, struct value *ret)
{
    struct scan s = {.text = text, .p.tm = {.tm_year = -1900, .tm_mday = 1}};
    struct tm *t = &s.p.tm;
    bool good = true;

    while (good && layout.n)
        good = scan_next(&s, &layout);
    if (s.noon && t->tm_hour <= 12)
        t->tm_hour = t->tm_hour % 12 + 12 * (s.noon - 1);
    if (s.year_day) {
        t->tm_mon = 0;
        t->tm_mday = s.year_day;
    }
    const struct tm given = *t;
    timegm(t);
    good = good && !s.text.n && t->tm_year == given.tm_year &&
           (s.year_day || t->tm_mon == given.tm_mon);
    settle_scanned(&s);
    const char *zone = arena_dup(a, s.p.zone.p, s.p.zone.n);
    *ret = good && zone ? value_time(a, s.p.seconds, (uint32_t)s.p.ns, (int32_t)s.p.offset, zone)
                        : value_time(a, ZERO_TIME_S, 0, 0, "UTC");
    return ret->kind == VALUE_NONE ? -ENOBUFS : good ? 0 : -EINVAL;
}
