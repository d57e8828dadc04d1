"""Finds the releases of etcd that a test needs by their number, since some tests need two at once."""
from originals import PROGRAMS, original

PROGRAMS.update(PEER_ETCD_3_6="upstream's etcd 3.6", PEER_ETCD_3_7="upstream's etcd 3.7", PEER_STEAD_ETCD="the etcd of stead 0.2")


def upstream(release):
    return original("PEER_ETCD_" + release.replace(".", "_"))


def earlier_stead():
    return original("PEER_STEAD_ETCD")
