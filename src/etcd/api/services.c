#include "etcd/api/api.h"

const struct grpc_method *const api_services[] = {kv_methods,
                                                  range_stream_methods,
                                                  watch_methods,
                                                  lease_methods,
                                                  cluster_methods,
                                                  lock_methods,
                                                  election_methods,
                                                  maintenance_methods,
                                                  snapshot_methods,
                                                  health_methods,
                                                  auth_methods,
                                                  usage_methods,
                                                  NULL};
