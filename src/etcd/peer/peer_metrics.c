/*
 * What is counted of each member, under upstream's names: alerts that people have count on them.
 */
#include "etcd/peer/peers_internal.h"

/* Upstream's bounds: 0.1 ms to 3.3 s, each twice the one before. */
const struct histogram_bounds peer_trip_bounds = {16,
                                                  {0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032,
                                                   0.0064, 0.0128, 0.0256, 0.0512, 0.1024, 0.2048,
                                                   0.4096, 0.8192, 1.6384, 3.2768}};

/* Upstream's bounds for the transfer of a snapshot. */
const struct histogram_bounds peer_snapshot_bounds = {
    10, {0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 51.2}};

#define HIST(field)  METRIC_HISTOGRAM, METRIC_KIND_HIST, offsetof(struct member, counts.field)
#define COUNT(field) METRIC_COUNTER, METRIC_KIND_U64, offsetof(struct member, counts.field)

static const struct {
    const char *name, *help, *label;
    enum metric_type type;
    int kind;
    size_t at;
} families[] = {
    {"etcd_network_active_peers", "The current number of active peer connections.", "Remote",
     METRIC_GAUGE, METRIC_KIND_BOOL, offsetof(struct member, counts.active)},
    {"etcd_network_disconnected_peers_total", "The total number of disconnected peers.", "Remote",
     COUNT(disconnected)},
    {"etcd_network_peer_sent_bytes_total", "The total number of bytes sent to peers.", "To",
     COUNT(sent)},
    {"etcd_network_peer_received_bytes_total", "The total number of bytes received from peers.",
     "From", COUNT(received)},
    {"etcd_network_peer_sent_failures_total", "The total number of send failures from peers.", "To",
     COUNT(lost)},
    {"etcd_network_peer_received_failures_total",
     "The total number of receive failures from peers.", "From", COUNT(unread)},
    {"etcd_network_peer_round_trip_time_seconds", "Round-Trip-Time histogram between peers", "To",
     HIST(trips)},
    {"etcd_network_snapshot_send_success", "Total number of successful snapshot sends", "To",
     COUNT(snapshots)},
    {"etcd_network_snapshot_send_failures", "Total number of snapshot send failures", "To",
     COUNT(snapshots_lost)},
    {"etcd_network_snapshot_send_total_duration_seconds", "Time to send a snapshot.", "To",
     HIST(sending)},
    {"etcd_network_snapshot_receive_success", "Snapshots that were received and saved.", "From",
     COUNT(snapshots_in)},
    {"etcd_network_snapshot_receive_failures", "Snapshots that arrived but could not be saved.",
     "From", COUNT(snapshots_in_lost)},
    {"etcd_network_snapshot_receive_total_duration_seconds", "Time to receive and save a snapshot.",
     "From", HIST(receiving)},
};

static void render_snapshots(const struct peers *p, struct buf *out)
{
    const struct metric rows[] = {
        {"etcd_snap_db_save_total_duration_seconds",
         "Time to receive and save a snapshot from any member.", METRIC_HISTOGRAM,
         METRIC_HIST(&p->saving)},
        {"etcd_snap_db_fsync_duration_seconds", "Time to sync a received snapshot.",
         METRIC_HISTOGRAM, METRIC_HIST(&p->syncing)},
    };
    bool first = true;

    metrics_render(rows, ARRAY_LEN(rows), out);
    list_for_each (it, &p->members) {
        const struct member *m = container_of(it, struct member, node);
        uint64_t n = peer_snapshots_sending(p, m->id);
        char id[PEER_ID_CHARS];
        if (!m->joined)
            continue;
        peer_id_text(m->id, id);
        const struct metric row = {"etcd_network_snapshot_send_inflights_total",
                                   "Snapshots that are being sent.", METRIC_GAUGE, METRIC_U64(&n),
                                   METRIC_LABELS({"To", id})};
        metrics_render_more(&row, first, out);
        first = false;
    }
}

void peers_metrics(const struct peers *p, struct buf *out)
{
    render_snapshots(p, out);
    for (size_t i = 0; i < ARRAY_LEN(families); i++) {
        bool first = true;
        list_for_each (it, &p->members) {
            const struct member *m = container_of(it, struct member, node);
            char id[PEER_ID_CHARS];
            if (!m->joined)
                continue;
            peer_id_text(m->id, id);
            struct metric row = {
                .name = families[i].name,
                .help = families[i].help,
                .type = families[i].type,
                .value = {.kind = families[i].kind, .at = (const char *)m + families[i].at},
                .labels = {{families[i].label, id}}};
            if (strcmp(families[i].label, "Remote") == 0)
                row.labels[1] = (struct metric_label){"Local", p->id};
            metrics_render_more(&row, first, out);
            first = false;
        }
    }
}

struct peer_traffic peers_traffic(const struct peers *p, uint64_t id)
{
    const struct member *m = peers_find(p, id);
    struct peer_traffic t = m ? m->counts.traffic : (struct peer_traffic){0};

    t.lost = m ? m->counts.lost : 0;
    return t;
}
