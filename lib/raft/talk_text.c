/* Messages as text, and back. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "raft/config_fixture.h"
#include "raft/talk_fixture.h"

static const char *const names[RAFT_MESSAGE_TYPES] = {
    [RAFT_MSG_PROP] = "Prop",
    [RAFT_MSG_APP] = "App",
    [RAFT_MSG_APP_RESP] = "AppResp",
    [RAFT_MSG_VOTE] = "Vote",
    [RAFT_MSG_VOTE_RESP] = "VoteResp",
    [RAFT_MSG_SNAP] = "Snap",
    [RAFT_MSG_HEARTBEAT] = "Beat",
    [RAFT_MSG_HEARTBEAT_RESP] = "BeatResp",
    [RAFT_MSG_TRANSFER_LEADER] = "Transfer",
    [RAFT_MSG_TIMEOUT_NOW] = "TimeoutNow",
    [RAFT_MSG_READ_INDEX] = "Read",
    [RAFT_MSG_READ_INDEX_RESP] = "ReadResp",
    [RAFT_MSG_PRE_VOTE] = "PreVote",
    [RAFT_MSG_PRE_VOTE_RESP] = "PreVoteResp",
};

static void say(char *ret, size_t size, const char *fmt, ...) PRINTF_LIKE(3, 4);
static void say(char *ret, size_t size, const char *fmt, ...)
{
    size_t n = strlen(ret);
    va_list args;

    va_start(args, fmt);
    vsnprintf(ret + n, size - n, fmt, args);
    va_end(args);
}

static void say_context(char *ret, size_t size, const struct raft_message *m)
{
    if (m->context_n == 8)
        say(ret, size, " r%" PRIu64, get_be64(m->context));
    else if (m->context_n)
        say(ret, size, " forced");
}

void talk_message_text(const struct raft_message *m, char *ret, size_t size)
{
    ret[0] = 0;
    say(ret, size, "%s>%" PRIu64, names[m->type], m->to);
    if (m->from != 1)
        say(ret, size, " for %" PRIu64, m->from);
    if (m->term)
        say(ret, size, " t%" PRIu64, m->term);
    if (m->index || m->log_term)
        say(ret, size, " %" PRIu64 "/%" PRIu64, m->index, m->reject ? 0 : m->log_term);
    for (size_t i = 0; i < m->nentries; i++)
        say(ret, size, "%s%" PRIu64, i ? "," : " +", m->entries[i].term);
    if (m->commit)
        say(ret, size, " c%" PRIu64, m->commit);
    if (m->reject)
        say(ret, size, " no %" PRIu64 "/%" PRIu64, m->reject_hint, m->log_term);
    say_context(ret, size, m);
    if (m->snapshot) {
        char members[200];
        config_text(&m->snapshot->config, members, sizeof members);
        say(ret, size, " s%" PRIu64 "/%" PRIu64 " (%s)", m->snapshot->index, m->snapshot->term,
            members);
    }
}

uint64_t talk_number(const char **io)
{
    char *end;
    uint64_t n = strtoull(*io, &end, 10);

    if (end == *io)
        fail_msg("a number is missing at '%s'", *io);
    *io = end;
    return n;
}

static void pair(const char **io, uint64_t *ret_a, uint64_t *ret_b)
{
    *ret_a = talk_number(io);
    if (**io == '/') {
        ++*io;
        *ret_b = talk_number(io);
    }
}

static void read_entries(const char **io, struct raft_message *m, struct raft_entry *entries)
{
    do {
        ++*io;
        struct raft_entry *e = &entries[m->nentries++];
        *e = (struct raft_entry){.term = talk_number(io)};
        if (**io != '*')
            continue;
        ++*io;
        e->type = RAFT_ENTRY_CONF_CHANGE;
        e->data = SLICE_LIT("\x10\x02\x18\x07"); /* member 7 has other URLs */
    } while (**io == ',');
}

static void read_snapshot(const char **io, struct raft_snapshot *s)
{
    char members[200] = "";
    const char *open = strchr(*io, '('), *close = strchr(*io, ')');

    pair(io, &s->index, &s->term);
    memcpy(members, open + 1, (size_t)(close - open - 1));
    s->config = config_of(members);
    *io = close + 1;
}

static void read_part(const char **io, struct raft_message *m, struct raft_entry *entries,
                      struct raft_snapshot *s)
{
    const char *p = *io;

    if (strncmp(p, "no ", 3) == 0) {
        m->reject = true;
        *io = p + 3;
        pair(io, &m->reject_hint, &m->log_term);
    } else if (strncmp(p, "forced", 6) == 0) {
        memcpy(m->context, "CampaignTransfer", m->context_n = 16);
        *io = p + 6;
    } else if (*p == '+') {
        read_entries(io, m, entries);
    } else if (strchr("tcrs", *p)) {
        ++*io;
        if (*p == 's')
            read_snapshot(io, s);
        else if (*p == 't')
            m->term = talk_number(io);
        else if (*p == 'c')
            m->commit = talk_number(io);
        else
            put_be64(m->context, talk_number(io)), m->context_n = 8;
    } else {
        pair(io, &m->index, &m->log_term);
    }
}

void talk_message_read(const char *text, struct raft_message *m, struct raft_entry *entries,
                       struct raft_snapshot *s)
{
    *m = (struct raft_message){.to = 1, .entries = entries};
    const char *p = strchr(text, '<');

    while ((unsigned)m->type < RAFT_MESSAGE_TYPES &&
           (!names[m->type] || strlen(names[m->type]) != (size_t)(p - text) ||
            strncmp(names[m->type], text, (size_t)(p - text)) != 0))
        m->type++;
    p++;
    m->from = talk_number(&p);
    for (p += strspn(p, " "); *p; p += strspn(p, " "))
        read_part(&p, m, entries, s);
    for (size_t i = 0; i < m->nentries; i++)
        entries[i].index = m->index + 1 + i;
    m->snapshot = m->type == RAFT_MSG_SNAP ? s : NULL;
}
