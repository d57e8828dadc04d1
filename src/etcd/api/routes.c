#include "etcd/api/routes.h"

#include "election.pb-c.h"
#include "rpc.pb-c.h"

#define RESPONSE(name) .response = &etcdserverpb__##name##_response__descriptor

const struct gateway_route api_routes[] = {
    {"/kv/range", "/etcdserverpb.KV/Range", RESPONSE(range)},
    {"/kv/put", "/etcdserverpb.KV/Put"},
    {"/kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"/kv/txn", "/etcdserverpb.KV/Txn", RESPONSE(txn)},
    {"/kv/compaction", "/etcdserverpb.KV/Compact"},

    {"/watch", "/etcdserverpb.Watch/Watch", RESPONSE(watch)},

    {"/lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", RESPONSE(lease_time_to_live)},
    {"/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"/kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", RESPONSE(lease_time_to_live)},
    {"/kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},

    {"/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"/cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},

    {"/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"/maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"/maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
    {"/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"/maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"},
    {"/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},

    {"/auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"/auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"/auth/status", "/etcdserverpb.Auth/AuthStatus"},
    {"/auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"/auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"/auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"/auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"/auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"/auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"/auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"/auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"/auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},

    {"/lock/lock", "/v3lockpb.Lock/Lock", .waits = true},
    {"/lock/unlock", "/v3lockpb.Lock/Unlock"},

    {"/election/campaign", "/v3electionpb.Election/Campaign", .waits = true},
    {"/election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"/election/leader", "/v3electionpb.Election/Leader",
     .response = &v3electionpb__leader_response__descriptor},
    {"/election/observe", "/v3electionpb.Election/Observe"},
    {"/election/resign", "/v3electionpb.Election/Resign"},

    {NULL},
};

struct slice api_route_path(struct slice path)
{
    static const char *const versions[] = {"/v3/", "/v3beta/"};

    for (size_t i = 0; i < ARRAY_LEN(versions); i++)
        if (slice_starts(path, slice_str(versions[i])))
            return slice_skip(path, strlen(versions[i]) - 1);
    return SLICE_EMPTY;
}
