/*
 * kubernetes: Kubernetes' own programs as services of a fleet.
 *
 * Kubernetes has a certificate authority of its own, which is a second issuer in vault. So nothing
 * that it trusts is trusted by etcd, vault or the agents, nor the reverse.
 *
 * A cluster that release 0.3 has founded lacks the addons until `stead kubernetes enable`: their
 * certificates, flags and objects. So its machines can be upgraded one at a time.
 */
#ifndef FLEET_KUBERNETES_H
#define FLEET_KUBERNETES_H

#include "fleet/client/https.h"
#include "fleet/machine/plan.h"

/* The name under which the table of services lists Kubernetes' settings file. */
#define KUBE_SETTINGS "Kubernetes' settings"
/* This directory has a subdirectory for each local volume. */
#define VOLUMES_DIR "/var/lib/stead-csi"
/* A request to join has this member, with the value true, if the machine can run the addons. */
#define JOIN_KNOWS_ADDONS "kubernetes_addons"

/* The agent writes these two files, so they lie in PKI_DIR: its unit leaves the other settings
 * read-only. */
#define KUBE_AUTHORIZERS_FILE PKI_DIR "/kube-authorizers.yaml"
#define KUBE_WEBHOOK_FILE     PKI_DIR "/kube-webhook.conf"
#define KUBE_DENY_ROUTE       "/v1/kubernetes/deny"

/* Kubernetes' programs are large, and start slowly on a small machine. */
#define KUBE_START_WAIT_S 180
/* A report or a round of the agent waits this long for a response. */
#define KUBE_QUICK_MS 1500

/* Adds Kubernetes and its addons to s. which and source are as programs_choose takes them, and each
 * of the three options may be NULL. Returns 0 or ERR_USAGE. */
int kubernetes_want(struct fleet *f, const char *which, const char *source, char *const *disabled,
                    struct settings *s, struct err *e);
/* Sets f->kubernetes_dir to dir. With NULL it stays, or else becomes the first server's. Then it
 * checks that the directory has the programs of this machine's role, and that the address and the
 * fleet's settings suit Kubernetes. Returns 0, also in a fleet without Kubernetes, or the reason
 * for a refusal. */
int kubernetes_choose(struct fleet *f, const char *dir, struct err *e);
/* Gives the directories that the units use, which the operator may have edited, or "". That of the
 * API server differs only during an upgrade. */
int kubernetes_dirs_in_use(struct fleet *f, const char **ret_node, const char **ret_api,
                           struct err *e);
/* Gives the API server a directory of its own for its next start, or with NULL that of the others.
 */
int kubernetes_set_api_dir(struct fleet *f, const char *dir, struct err *e);

/* Makes the CA, its roles and the keys in vault unless they exist, and names the CA in f's
 * settings. */
int kubernetes_make_keys(struct fleet *f, struct err *e);
/* Does kubernetes_make_keys, stores the settings and issues this server's certificates. */
plan_step kubernetes_found;

/* These are for the table of services. The files are the kubeconfigs, the pods' network, and on a
 * server the key for service accounts. */
const char *kubernetes_settings(struct fleet *f, const char *original);
const char *kubernetes_kubelet_settings(struct fleet *f, const char *original);
int kubernetes_write_files(struct fleet *f, struct err *e);
int kubernetes_remove_files(struct fleet *f, struct err *e);

/* Has this server's API server deny the requests of the roster's suspended machines and of their
 * pods. Returns 0 or the failure to write a file. */
int kubernetes_write_authorizers(struct fleet *f, struct err *e);
/* Compares two texts of that file, and returns whether `now` denies a Node that `old` does not. */
bool kubernetes_denies_more(struct arena *a, const char *old, const char *now);
/* Returns the response to every request for KUBE_DENY_ROUTE. */
struct json *kubernetes_denial(struct arena *a);

/* These steps follow the start of the services. kubernetes_set_up makes the fleet's roles and a
 * first server's Node. */
plan_step kubernetes_set_up;
plan_step kubernetes_await_node;
/* Applies this release's roles, policies and other objects on a server. It skips most that the
 * operator has deleted, and warns of those that are changed or refused. Returns 0, also in a fleet
 * without Kubernetes, or ERR_UNAVAILABLE if the API server is not ready. */
int kubernetes_update_objects(struct fleet *f, struct err *e);
/* These create and delete the objects of the addons in a list with commas. An object that somebody
 * else has made or changed is not deleted. They may be repeated, and fail as kubernetes_request
 * does. */
int kubernetes_create_addons(struct fleet *f, const char *names, struct err *e);
int kubernetes_delete_addons(struct fleet *f, const char *names, struct err *e);

/* Stores this server's copies of the keys of service accounts and of the signer, if vault lacks
 * them. A damaged copy is replaced by vault's. */
int kubernetes_restore_keys(struct fleet *f, struct err *e);

/* To systemd, Kubernetes' programs are active from the moment they are executed. These ask the API
 * server of that machine, and all programs of this machine. They return 0,
 * also in a fleet without Kubernetes, or ERR_UNAVAILABLE. */
int kubernetes_check_api(struct fleet *f, const struct machine *server, struct err *e);
int kubernetes_check_health(struct fleet *f, struct err *e);
/* Returns the version of this server's API server if the settings lack it, as they do for programs
 * in a directory of the operator's. Otherwise, and after a failure, it returns NULL. */
const char *kubernetes_unrecorded_version(struct fleet *f);
/* Returns the path that lists the pods of this machine's Node that have not ended. kubelet limits
 * their number, whereas Jobs can leave thousands of ended pods, which no response would hold. */
const char *kubernetes_own_pods_path(struct fleet *f);
/* Gives that PodList from the API server's cache. It fails as kubernetes_add_node does. */
int kubernetes_list_own_pods(struct fleet *f, struct json **ret, struct err *e);
/* On a server, gives one page of the pods that have no Node, except those of Jobs. `page` is "" or
 * the previous page's metadata.continue. It fails as kubernetes_add_node does. */
int kubernetes_list_unscheduled_pods(struct fleet *f, const char *page, struct json **ret,
                                     struct err *e);

/* Only servers make Nodes, so a machine that was removed cannot come back with a certificate that
 * has not ended yet. Both may be repeated, and do nothing in a fleet without Kubernetes. They
 * return 0, ERR_UNAVAILABLE, ERR_CONFIG or a failure of https_send. */
int kubernetes_add_node(struct fleet *f, const struct machine *m, struct err *e);
int kubernetes_remove_node(struct fleet *f, const struct machine *m, struct err *e);
/* Likewise marks the Node as suspended or not, as m's record says (core/verdict.h). */
int kubernetes_enforce(struct fleet *f, const struct machine *m, struct err *e);
/* Gives a Node, or returns ERR_NOT_FOUND. A worker may ask only for its own. */
int kubernetes_get_node(struct fleet *f, const char *name, struct json **ret, struct err *e);
int kubernetes_patch_own_node(struct fleet *f, struct json *spec, struct err *e);
/* Lists the roster's machines as the endpoints of the service kube-dns, and those of the fleet's
 * programs for network policies, if they have changed. */
int kubernetes_publish_addresses(struct fleet *f, struct err *e);
/* Gives Services of the type LoadBalancer the machines' addresses, as core/node_services.h decides.
 * It is a step of a server's rounds, and does nothing in most. */
int kubernetes_publish_services(struct fleet *f, struct err *e);
/* Returns 0, ERR_CONFIG if a Service of the type LoadBalancer has a port of the Ingress controller,
 * or the API's failure. */
int kubernetes_check_web_ports(struct fleet *f, struct err *e);
/* Tells a server the "ports" at which this machine listens, for kubernetes_publish_services. */
#define KUBE_PORTS_ROUTE "/v1/kubernetes/ports"
int kubernetes_serve_ports(struct fleet *f, struct json *response, struct err *e);
/* These send any request to the API, and fail as kubernetes_add_node does. The HTTP status
 * also_good is no failure. Without a host, the request goes to any API server. With
 * kubernetes_request, a PATCH is a JSON merge patch. */
int kubernetes_send(struct fleet *f, struct https_request rq, int also_good, struct json **ret,
                    struct err *e);
int kubernetes_request(struct fleet *f, const char *method, const char *path,
                       const struct json *body, int also_good, struct json **ret, struct err *e);
/* Reads all pages of a collection, and gives the last response with the items of all. Each page has
 * the timeout, where 0 means the usual one. It fails as kubernetes_send does, or with ERR_LIMIT if
 * the list needs too much memory, and then leaves *ret as it is. */
int kubernetes_list(struct fleet *f, const char *path, unsigned timeout_ms, int also_good,
                    struct json **ret, struct err *e);
/* Creates the object, or sets the fields that the text has ("Server-Side Apply"). A timeout of 0
 * means the usual one. */
int kubernetes_apply(struct fleet *f, const char *path, const char *yaml, unsigned timeout_ms,
                     struct err *e);
/* Deletes the Nodes of the machines that are in ctx, an older roster, but no longer in the
 * fleet. */
plan_step kubernetes_remove_old_nodes;

/* Returns 0, or ERR_CONFIG if a file of another CNI network takes the place of the fleet's. */
int kubernetes_check_network(struct err *e);
/* Returns ERR_CONFIG if `stead firewall` has left Kubernetes' ports closed, a failure to read its
 * file, or 0. */
int kubernetes_check_firewall(struct fleet *f, struct err *e);

#endif
