# The pages below /v2; part of lib_etcd.
etcd_v2_api_sources = files('call.c', 'caller.c', 'keys.c', 'members.c', 'stats.c', 'users.c', 'watch.c')
dep_math = cc.find_library('m')
