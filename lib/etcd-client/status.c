#include "etcd-client/status.h"

#include "base/err.h"
#include "wire/etcd_quota.h"

int status_to_err(int grpc_status, const char *text)
{
    for (int code = ERR_FIRST + 1; code < ERR_END; code++)
        if (strcmp(err_text(code), text) == 0)
            return code;
    if (slice_starts(slice_str(text), SLICE_LIT(QUOTA_EXCEEDED)))
        return ERR_NO_SPACE;
    if (grpc_status == GRPC_UNAVAILABLE)
        return ERR_UNAVAILABLE;
    if (grpc_status == GRPC_DEADLINE_EXCEEDED)
        return ERR_DEADLINE;
    return ERR_INTERNAL;
}

bool status_needs_login(const char *text)
{
    static const int codes[] = {ERR_INVALID_TOKEN, ERR_AUTH_OLD_REVISION, ERR_USER_EMPTY};

    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (strstr(text, err_text(codes[i])))
            return true;
    return false;
}
