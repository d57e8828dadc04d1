/* What status and doctor make of the probes, applications and disks in a report. */
#include "fleet/status/status.h"

#define ABOUT_APP "'journalctl -u NAME' there or 'kubectl describe pod' says why."

static const struct {
    const char *what, *advice;
} probes[PROBE_KINDS] = {
    [PROBE_WRITE] = {"a write to etcd",
                     "Check the servers' disks, and 'journalctl -u stead-etcd' on them."},
    [PROBE_SECRET] =
        {"reading a secret",
         "vault needs a kv engine at secret/. If a machine's login was deleted, type 'stead "
         "repair' on a server. 'stead doctor' tries again at once."},
    [PROBE_NAME] =
        {"a pod's look-up of a name",
         "If skydns does not respond, its firewall must accept port 53 from pods, and 'stead "
         "firewall' prints the rules. Otherwise read 'journalctl -u stead-skydns' there."},
    [PROBE_PACKET] =
        {"a pod's connection to another machine",
         "Both firewalls must let pods and flannel through. 'stead firewall' prints the rules."},
    [PROBE_BALANCER] = {"a request to the load balancer",
                        "'journalctl -u stead-vulcand' there has its log."},
    [PROBE_INBOUND] =
        {"another machine's connection to a pod",
         "Both firewalls must let pods and flannel through. 'stead firewall' prints the rules."},
    [PROBE_SIGNATURE] = {"issuing a certificate",
                         "If the authority was deleted, type 'stead rotate-ca' on a server, or "
                         "wait until the servers replace it by themselves."},
    [PROBE_BACKENDS] = {"the load balancer's connection to a pod",
                        "The pod must listen at that port, and both firewalls must let it through. "
                        "If the pod is gone, remove its entry with 'stead vctl server rm'."},
    [PROBE_FORWARDING] = {"a pod's look-up of an outside name", "Check skydns's name servers."},
    [PROBE_PORTS] = {"another machine's connection to a port",
                     "Check both firewalls: a new listener needs a rule, which 'stead firewall' "
                     "makes with your earlier options. If the port is closed on purpose, type "
                     "'stead ready --accept' there."},
};

static void add(struct arena *a, struct json *list, bool unknown, const char *text,
                const char *advice)
{
    struct json *item = text_object(
        a, "text", unknown ? text_fmt(a, "not checked: %s", text) : text, "advice", advice, NULL);

    json_set_cstr(item, "unknown", json_bool(a, unknown));
    json_add(list, item);
}

struct probe status_read_probe(struct arena *a, const struct machine_report *report,
                               enum probe_kind kind)
{
    struct probe probe = report->probes[kind];

    probe.why = text_fmt(a, "%s%s: %s", probes[kind].what,
                         probe.state == PROBE_FAILED ? " fails" : "", probe.why ?: "");
    return probe;
}

struct json *status_find_in_probes(struct arena *a, const struct machine_report *report)
{
    struct json *list = json_arr(a);

    for (enum probe_kind i = 0; i < PROBE_KINDS; i++) {
        const struct probe probe = status_read_probe(a, report, i);
        if (probe.state == PROBE_FAILED)
            add(a, list, false, probe.why, status_advice(probe.why) ?: probes[i].advice);
        else if (probe.state == PROBE_UNKNOWN)
            add(a, list, true, probe.why, "");
    }
    return list;
}

struct json *status_find_in_apps(struct arena *a, const struct machine_report *report)
{
    struct json *list = json_arr(a);

    json_each (app, report->apps_failing)
        add(a, list, false, text_copy(a, app->text), ABOUT_APP);
    if (report->apps_error)
        add(a, list, true, text_fmt(a, "the applications: %s", report->apps_error), "");
    return list;
}

struct json *status_find_in_disks(struct arena *a, const struct machine_report *report)
{
    struct json *list = json_arr(a);

    for (enum disk_kind i = 0; i < DISK_KINDS; i++) {
        const char *name = disk_names[i];
        const struct disk_fact *disk = &report->disks[i];
        if (report_disk_is_full(report, i))
            add(a, list, false, text_fmt(a, "the disk of %s is full, or nearly so", name),
                ASK_DOCTOR);
        if (disk->read_only)
            add(a, list, false, text_fmt(a, "%s is read-only for %s", disk->read_only, name),
                "Check its disk. If it is writable again, type 'systemctl restart stead-fleet' "
                "there.");
        if (disk->failure)
            add(a, list, false,
                text_fmt(a, "the disk of %s cannot be checked: %s", name, disk->failure),
                i == DISK_ETCD ? "Check data-dir in /etc/stead/etcd.yaml there." : ASK_DOCTOR);
    }
    return list;
}
