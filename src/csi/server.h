/*
 * server: the start and end of stead-csi, and its metrics.
 */
#ifndef CSI_SERVER_H
#define CSI_SERVER_H

#include "csi/csi.h"

/* Serves until a signal, and leaves all volumes mounted. Returns 0, or why it could not start. */
int csi_serve(const struct csi_conf *conf, struct err *e);

#endif
