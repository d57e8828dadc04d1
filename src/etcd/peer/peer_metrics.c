/*
 * What is counted of each member, under upstream's names: alerts that people have count on them.
 */
#include "etcd/peer/peers_internal.h"

/* Upstream's bounds: 0.1 ms to 1.6 s, each twice the one before. */
const struct histogram_bounds peer_trip_bounds = {15,
                                                  {0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032,
                                                   0.0064, 0.0128, 0.0256, 0.0512, 0.1024, 0.2048,
                                                   0.4096, 0.8192, 1.6384}};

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
     METRIC_HISTOGRAM, METRIC_KIND_HIST, offsetof(struct member, counts.trips)},
    {"etcd_network_snapshot_send_success", "Total number of successful snapshot sends", "To",
     COUNT(snapshots)},
    {"etcd_network_snapshot_send_failures", "Total number of snapshot send failures", "To",
     COUNT(snapshots_lost)},
};

void peers_metrics(const struct peers *p, struct buf *out)
{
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
