"""Images with rkt cri beside containerd."""
from differences.row import Difference as D

DIFFERENCES = {
    "images beside containerd": [
        D("An image that lacks `/tmp`, `/etc/mtab` or `/.dockerenv` gets them.", ["no /tmp"], ["/tmp: extra"]),
        D("Devices that not every `/dev` has, aufs's own files, and `security.*` attributes other than capabilities, are left out.",
          ["devices", "attributes of the host", "hard links of aufs"],
          ["/.wh..wh.plnk*: missing", "/f: *same as /.wh..wh.plnk/*", "/other: missing", "/second: missing", "/f: * security.a=*"]),
        D("A whiteout hides all that lower layers have there, as the OCI specification says. containerd shows some of it again.",
          ["a directory after its whiteout", "an opaque root", "implied in an opaque directory"], ["/*: missing", '/a/b: * instead of "drwx------ 0:0"']),
        D("A directory without an entry in its layer neither takes a setgid parent's group nor passes a default ACL to that layer's files.",
          ["implied in a setgid directory", "implied with a default ACL"], ['/a/b: * 0:44"', "/a/f: * system.posix_acl_access=*"]),
        D("Both ignore the named users of `tar --acls`. rkt gives the group its own rights, and containerd the mask's.",
          ["an ACL as text"], ['/f: "-rw-r----- *']),
        D("A file keeps capabilities that its hard link's entry omits, and entries of unknown types become files.",
          ["a capability that a hard link lacks", "an unknown type of entry"], ["/f: * security.capability=* instead of *", "refused: null instead of *"]),
        D("A hard link with a size and a PAX header must have that much data, as in POSIX. containerd expects none.",
          ["a hard link with a size and a PAX header"], ["refused: * instead of null"]),
    ],
}
