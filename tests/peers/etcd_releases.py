"""Finds the releases of etcd that a test needs by their number, since some tests need two at once."""
from originals import original


def upstream(release):
    return original("PEER_ETCD_" + release.replace(".", "_"))


def earlier_stead():
    return original("PEER_STEAD_ETCD")
