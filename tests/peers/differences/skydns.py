"""The answers of skydns."""
from differences.row import Difference

MIXED = Difference("If a name has both addresses and host names, the addresses of those hosts are served as its own. The original and CoreDNS "
                   "serve a CNAME beside the addresses, which DNS forbids.", ["mixed A"], ["*"])

DIFFERENCES = {
    "skydns answers": [
        MIXED,
        Difference("A record without a host has no address, alias or SRV record. The original takes its host for the root, and answers "
                   "with all addresses in etcd.", ["text A", "text SRV"], ["*"]),
    ],
    "skydns beside CoreDNS": [
        MIXED,
        Difference("A host name with fewer labels than `-ndots` is an alias only for a query of the type CNAME, as in SkyDNS. CoreDNS serves "
                   "it for other types too.", ["short A", "short TXT"], ["*"]),
    ],
}
