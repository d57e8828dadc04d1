"""Starts a program as another user.

Tests do not pass `user` to subprocess. Python would then call fork() instead of vfork(), and gRPC's handler of forks can hang."""


def as_user(user, group=None, extra_groups=None):
    """The words to put before a command. Groups that are not given stay as they are, and without a user nothing changes."""
    if user is None:
        return []
    words = ["setpriv", f"--reuid={user}"]
    if group is not None:
        words.append(f"--regid={group}")
    if extra_groups is None:
        return [*words, "--keep-groups"]
    return [*words, f"--groups={','.join(map(str, extra_groups))}" if extra_groups else "--clear-groups"]
