"""Pods of rkt beside containers of podman."""
from differences.row import Difference as D

DIFFERENCES = {
    "rkt beside podman": [
        D("Root has the 14 capabilities that Docker and upstream rkt give it. podman leaves out NET_RAW, MKNOD and AUDIT_WRITE, and "
          "`--caps-remove` does the same here.", ["status CapBnd", "status CapEff"],
          ["output: adds 'Cap*00000000a80425fb'", "output: lacks 'Cap*00000000800405fb'"]),
        D("An app's own group is always among its supplementary groups, so that a setgid program cannot drop it. podman leaves it out "
          "for an image that names no user and has no accounts.", ["status Groups"],
          ["output: adds 'Groups:*0 '", "output: lacks 'Groups:* '"]),
        D("An app starts with no signal blocked. podman with runc passes on the signal mask of its caller.",
          ["status SigBlk under a careless caller"], ["output: adds 'SigBlk:*0000000000000000'", "output: lacks 'SigBlk:*800'"]),
        D("An image without `/tmp` gets one, as with upstream rkt. podman adds none.", ["file /tmp"],
          ["exit code: 0 instead of 1", "output: adds 'directory 1777 0 0'"]),
        D("An image without `/run` gets none, as with Docker. podman adds one for its own files.", ["file /run"],
          ["exit code: 1 instead of 0", "output: lacks 'directory 755 0 0'"]),
        D("Apps get `USER`, `SHELL` and `container=rkt`, and root's `HOME` is `/root` in an image without accounts, as with upstream rkt. "
          "podman sets neither of the first two, and `HOME=/`.", ["variable HOME", "variable USER", "variable SHELL", "variable container"],
          ["output: adds '/root'", "output: adds 'root'", "output: adds '/bin/sh'", "output: adds 'rkt'", "output: lacks '/'",
           "output: lacks 'unset'", "output: lacks 'podman'"]),
        D("`TERM` is set only for an app that has a terminal, as with Docker. podman always sets it.", ["variable TERM"],
          ["output: adds 'unset'", "output: lacks 'xterm'"]),
        D("An app is process 1 only with `--pid1`, and always in podman. Without the flag, a supervisor collects its orphans, and signals "
          "that it does not handle have their usual effect.", ["process number"], ["output: adds '2'", "output: lacks '1'"]),
        D("A program that cannot be executed ends with 203, and a pod that cannot be set up with 254, as with upstream rkt. podman exits "
          "with 127 and 126.", ["exit of a missing program", "exit of an unknown user"],
          ["exit code: 203 instead of 127", "exit code: 254 instead of 126"]),
        D("SIGHUP and SIGINT to `rkt run` stop the pod, so that closing a terminal or Ctrl-C ends it in order. podman passes them to the "
          "app, which `rkt kill` does here.", ["SIGHUP to run", "SIGINT to run"], ["exit code: 8 instead of 7", "output: lacks 'got it'"]),
    ],
}
