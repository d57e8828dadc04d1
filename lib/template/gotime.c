#include "template/gotime.h"

#include "base/clock.h"
#include "template/gotime_internal.h"

#define SECONDS_MAX   (1LL << 45) /* A million years from 1970: no calculation here overflows. */
#define DATE_STEP_MAX 100000000   /* The years, months or days that fit into a struct tm. */

enum { AT_SECONDS, AT_NS, AT_OFFSET, AT_ZONE, FIELDS }; /* of a struct value without named fields */

const char *const gotime_months[12] = {"January",   "February", "March",    "April",
                                       "May",       "June",     "July",     "August",
                                       "September", "October",  "November", "December"};
const char *const gotime_days[7] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                    "Thursday", "Friday", "Saturday"};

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

/* Longer pieces before those they begin with. */
static const struct piece_row pieces[] = {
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

static int put_piece(struct buf *out, const struct parts *p, const struct piece_row *row)
{
    const struct tm *t = &p->tm;
    int year = t->tm_year + 1900, hour = t->tm_hour % 12 ? t->tm_hour % 12 : 12;

    switch (row->piece) {
    case MONTH:
        return buf_append_str(out, gotime_months[t->tm_mon]);
    case MON:
        return buf_append(out, gotime_months[t->tm_mon], 3);
    case WEEKDAY:
        return buf_append_str(out, gotime_days[t->tm_wday]);
    case DAY_SHORT:
        return buf_append(out, gotime_days[t->tm_wday], 3);
    case ZONE:
        return p->zone.n ? buf_append_slice(out, p->zone) : put_offset(out, p->offset, 4, false);
    case NOON_PM:
        return buf_append_str(out, t->tm_hour >= 12 ? "PM" : "AM");
    case NOON_pm:
        return buf_append_str(out, t->tm_hour >= 12 ? "pm" : "am");
    case OFFSET:
        if (row->z && p->offset == 0)
            return buf_append_byte(out, 'Z');
        return put_offset(out, p->offset, row->digits, row->colons);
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
    return buf_printf(out, numbers[row->piece].format, numbers[row->piece].v);
#pragma GCC diagnostic pop
}

size_t gotime_fraction(struct slice s)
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

const struct piece_row *gotime_piece_at(struct slice layout)
{
    if (slice_starts(layout, SLICE_LIT("_2006"))) /* This is a sign and the year. */
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(pieces); i++)
        if (fits(layout, i))
            return &pieces[i];
    return NULL;
}

static int format(struct buf *out, const struct parts *p, struct slice layout)
{
    int r = 0;

    while (layout.n && r == 0) {
        const struct piece_row *row = gotime_piece_at(layout);
        const size_t n = gotime_fraction(layout);
        if (n) {
            r = put_fraction(out, layout, n, p->ns);
            layout = slice_skip(layout, n);
            continue;
        }
        if (!row) {
            r = buf_append_byte(out, layout.p[0]);
            layout = slice_skip(layout, 1);
        } else {
            r = put_piece(out, p, row);
            layout = slice_skip(layout, strlen(row->text));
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

int gotime_write_rfc3339(const struct value_struct *s, struct buf *out)
{
    struct parts p = parts_of(s);

    return format(out, &p, SLICE_LIT("2006-01-02T15:04:05.999999999Z07:00"));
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

void gotime_settle(struct parts *p, bool local)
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
    gotime_settle(&p, local);
    return return_time(c, &p);
}

static int call_location(struct template_call *c)
{
    const struct parts p = parts_of(c->self);
    const char *named = getenv("TZ");

    if (slice_eq_str(p.zone, "UTC") || !is_local(&p))
        c->ret = value_str(p.zone);
    else
        c->ret = value_cstr(named ? named + (*named == ':') : "Local");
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
    c->ret = value_cstr(gotime_months[parts_of(c->self).tm.tm_mon]);
    return 0;
}

static int call_weekday(struct template_call *c)
{
    c->ret = value_cstr(gotime_days[parts_of(c->self).tm.tm_wday]);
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
