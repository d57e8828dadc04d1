#include "locksmith/conf.h"

#include <paths.h>

#include "base/client_env.h"
#include "base/clock.h"

#define DIAL_NS (10 * NS_PER_S)

static const char *const apis[] = {[API_V3] = "v3", [API_V2] = "v2", NULL};

/* clang-format off */
#define COMMON_ROWS \
    OPT_LIST("endpoint", struct conf, endpoints, .arg = "URL", .help = "etcd endpoint for locksmith; may be repeated"), \
    OPT_ENUM("etcd-api", struct conf, api, .def = "v3", .choices = apis, .help = "API that holds the semaphore; upstream uses v2"), \
    OPT_STR("etcd-keyfile", struct conf, key_file, .def = "", .arg = "FILE", .help = "etcd key file authentication"), \
    OPT_STR("etcd-certfile", struct conf, cert_file, .def = "", .arg = "FILE", .help = "etcd cert file authentication"), \
    OPT_STR("etcd-cafile", struct conf, ca_file, .def = "", .arg = "FILE", .help = "etcd CA file authentication"), \
    OPT_STR("etcd-username", struct conf, username, .def = "", .help = "username for secure etcd communication"), \
    OPT_STR("etcd-password", struct conf, password, .def = "", .help = "password for secure etcd communication"), \
    OPT_STR("group", struct conf, group, .def = "", .help = "locksmith group"), \
    OPT_DURATION("lock-ttl", struct conf, ttl_ns, .def = "0s", \
        .help = "a ticket ends by itself after this time, even if its machine never comes back; 0s: never"), \
    OPT_BOOL("debug", struct conf, debug, .help = "print more to stderr"), \
    OPT_BOOL("version", struct conf, version, .help = "print the version and exit")
/* clang-format on */

const struct opt ctl_rows[] = {COMMON_ROWS, OPT_END};

const struct opt daemon_rows[] = {
    COMMON_ROWS,
    OPT_STR("reboot-window-start", struct conf, window_start, .def = "", .arg = "[DAY ]HH:MM",
            .help = "reboots begin then at the earliest"),
    OPT_STR("reboot-window-length", struct conf, window_length, .def = "", .arg = "DURATION",
            .help = "how long that window stays open"),
    OPT_STR("reboot-sentinel", struct conf, sentinel, .def = "", .arg = "FILE",
            .help = "a reboot is needed when this file is there (Debian: /run/reboot-required)"),
    OPT_STR("reboot-sentinel-command", struct conf, sentinel_command, .def = "", .arg = "COMMAND",
            .help = "a reboot is needed when this succeeds"),
    OPT_DURATION("sentinel-interval", struct conf, sentinel_ns, .def = "1m",
                 .help = "time between two looks at the sentinels"),
    OPT_STR("check-command", struct conf, check_command, .def = "", .arg = "COMMAND",
            .help = "has to succeed before a reboot; asked again until it does"),
    OPT_STR("permit-command", struct conf, permit_command, .def = "", .arg = "COMMAND",
            .help = "has to succeed before the lock is taken, and again with the lock held"),
    OPT_BOOL("stay-when-off", struct conf, stay_when_off,
             .help = "with the strategy off, stay idle instead of exiting"),
    OPT_STR("before-command", struct conf, before_command, .def = "", .arg = "COMMAND",
            .help = "runs right before the reboot, with the lock held"),
    OPT_STR("after-command", struct conf, after_command, .def = "", .arg = "COMMAND",
            .help = "has to succeed after a reboot, or one that was called off, before the lock is "
                    "given back"),
    OPT_STR("reboot-command", struct conf, reboot_command, .def = "", .arg = "COMMAND",
            .help = "reboots instead of logind"),
    OPT_DURATION("login-delay", struct conf, login_delay_ns, .def = "5m",
                 .help = "time for users who are logged in"),
    OPT_DURATION("retry-interval", struct conf, retry_ns, .def = "5s",
                 .help = "wait after the first failure; doubled up to 5m"),
    OPT_STR("fleet-lock-url", struct conf, fleet_url, .def = "", .arg = "URL",
            .help = "server to ask with the strategy fleet-lock"),
    OPT_STR("state-file", struct conf, state_file, .def = "/run/update-engine/coordinator.conf",
            .help = "says who coordinates updates here, and how far it is"),
    OPT_STR("utmp-file", struct conf, utmp, .def = _PATH_UTMP, .hidden = true,
            .help = "where to look who is logged in"),
    OPT_END};

bool conf_names_store(const struct conf *c)
{
    return c->endpoints || c->api != API_V3 || *c->group || *c->username || *c->ca_file ||
           *c->cert_file || c->ttl_ns;
}

int conf_add_client_settings(struct conf *c, struct err *e)
{
    const struct client_env_given given = {.service = CLIENT_ENV_ETCD,
                                           .addresses = (const char *const *)c->endpoints,
                                           .ca = *c->ca_file,
                                           .cert = *c->cert_file || *c->key_file,
                                           .login = *c->username};

    return client_env_fill(&given, &c->endpoints, &c->ca_file, &c->cert_file, &c->key_file, e);
}

struct client_conf conf_client(const struct conf *c)
{
    static const char *const usual[] = {"http://127.0.0.1:2379", "http://127.0.0.1:4001", NULL};
    static const char *const secure[] = {"https://127.0.0.1:2379", "https://127.0.0.1:4001", NULL};
    const bool tls = *c->ca_file || *c->cert_file || *c->key_file;

    return (struct client_conf){
        .endpoints = c->endpoints ? (const char *const *)c->endpoints
                     : tls        ? secure
                                  : usual,
        .dial_timeout_ns = DIAL_NS,
        .command_timeout_ns = DIAL_NS,
        .user = *c->username ? c->username : NULL,
        .password = c->password,
        .cacert = *c->ca_file ? c->ca_file : NULL,
        .cert = *c->cert_file ? c->cert_file : NULL,
        .key = *c->key_file ? c->key_file : NULL,
    };
}
