/*
 * kubernetes: Kubernetes' own programs as services of a fleet.
 *
 * Kubernetes has a certificate authority of its own, which is a second issuer in vault. So nothing
 * that it trusts is trusted by etcd, vault or the agents, nor the reverse.
 *
 * kubernetes.c has the checks and the files, and kubernetes_api.c the requests to the API servers.
 */
#ifndef FLEET_KUBERNETES_H
#define FLEET_KUBERNETES_H

#include "fleet/machine/plan.h"

/* Sets f->kubernetes_dir to dir. With NULL it stays, or else becomes the founder's. Then it checks
 * that for the programs of this machine's role, and the address and the fleet's settings for what
 * Kubernetes needs. Returns 0, also in a fleet without Kubernetes, or the reason for a refusal. */
int kubernetes_choose(struct fleet *f, const char *dir, struct err *e);
/* Returns ERR_USAGE for an address of the services' network, where it could pass for a service. */
int kubernetes_check_address(const char *address, struct err *e);

/* Makes the CA, its roles and the key for service accounts in vault, unless the fleet has them, and
 * issues this server's certificates. */
plan_step kubernetes_found;
/* Reads the key that signs the tokens of service accounts from this server's vault, as PEM. */
int kubernetes_account_key(struct fleet *f, const char **ret, struct err *e);

/* These are for the table of services. The files are the kubeconfigs, the pods' network, and on a
 * server the key for service accounts. */
const char *kubernetes_settings(struct fleet *f, const char *original);
const char *kubernetes_kubelet_settings(struct fleet *f, const char *original);
int kubernetes_write_files(struct fleet *f, struct err *e);
int kubernetes_remove_files(struct fleet *f, struct err *e);

/* These follow the start of the services. The first makes the fleet's roles and a first server's
 * Node. */
plan_step kubernetes_set_up;
plan_step kubernetes_await_node;

/* An API server reads the CAs for etcd only when it starts. This restarts that of this server if
 * the fleet's CAs have changed since the last call. */
int kubernetes_follow_cas(struct fleet *f, struct err *e);

/* To systemd, Kubernetes' programs are active from the moment they are executed. These ask the API
 * server of that machine, and this machine's API server, kubelet and kube-proxy. They return 0,
 * also in a fleet without Kubernetes, or ERR_UNAVAILABLE. */
int kubernetes_check_api(struct fleet *f, const struct machine *server, struct err *e);
int kubernetes_check_health(struct fleet *f, struct err *e);
/* Gives the PodList of this machine's Node. It fails as kubernetes_add_node does. */
int kubernetes_list_own_pods(struct fleet *f, struct json **ret, struct err *e);

/* Only servers make Nodes, so a machine that was removed cannot come back with a certificate that
 * has not ended yet. Both may be repeated, and do nothing in a fleet without Kubernetes. They
 * return 0, ERR_UNAVAILABLE, ERR_CONFIG or a failure of https_send. */
int kubernetes_add_node(struct fleet *f, const struct machine *m, struct err *e);
int kubernetes_remove_node(struct fleet *f, const struct machine *m, struct err *e);
/* Sends any request, and fails as they do. The HTTP status also_good is no failure. */
int kubernetes_request(struct fleet *f, const char *method, const char *path,
                       const struct json *body, int also_good, struct json **ret, struct err *e);
/* Deletes the Nodes of the machines that ctx, an older roster, has and the fleet no longer. */
plan_step kubernetes_remove_old_nodes;

/* Returns 0, or ERR_CONFIG if a file of another CNI network takes the place of the fleet's. */
int kubernetes_check_network(struct err *e);

#endif
