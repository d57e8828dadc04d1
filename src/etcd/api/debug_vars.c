#include "etcd/api/debug_vars.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>

#include "base/json_write.h"
#include "etcd/server/server.h"

static void write_number(struct json_writer *w, const char *name, uint64_t value)
{
    json_write_key(w, slice_str(name));
    json_write_u64(w, value);
}

static void write_text(struct json_writer *w, const char *name, const char *value)
{
    json_write_key(w, slice_str(name));
    json_write_str(w, slice_str(value));
}

static void write_id(struct json_writer *w, const char *name, uint64_t id)
{
    char text[17];

    snprintf(text, sizeof text, "%" PRIx64, id);
    write_text(w, name, text);
}

static void write_raft(struct json_writer *w, const struct server *s)
{
    static const char *const states[RAFT_STATES] = {[RAFT_FOLLOWER] = "StateFollower",
                                                    [RAFT_CANDIDATE] = "StateCandidate",
                                                    [RAFT_LEADER] = "StateLeader",
                                                    [RAFT_PRE_CANDIDATE] = "StatePreCandidate"};
    struct raft_status st;

    server_raft_status(s, &st);
    json_write_object(w);
    write_id(w, "id", st.id);
    write_number(w, "term", st.term);
    write_id(w, "vote", st.vote);
    write_number(w, "commit", st.commit);
    write_id(w, "lead", st.leader);
    write_text(w, "raftState", states[st.state]);
    write_number(w, "applied", st.applied);
    write_id(w, "leadtransferee", st.transferee);
    json_write_object_end(w);
}

int debug_vars(const struct server *s, struct buf *out)
{
    struct rlimit fds = {0};
    struct json_writer w;

    getrlimit(RLIMIT_NOFILE, &fds);
    json_write_init(&w, out, 0);
    json_write_object(&w);
    json_write_key(&w, SLICE_LIT("cmdline"));
    json_write_array(&w);
    json_write_str(&w, slice_str(program_invocation_name));
    json_write_array_end(&w);
    write_number(&w, "file_descriptor_limit", fds.rlim_cur);
    json_write_key(&w, SLICE_LIT("raft.status"));
    write_raft(&w, s);
    json_write_object_end(&w);
    return json_write_finish(&w);
}
