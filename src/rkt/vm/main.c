/* rkt-stage1-kvm: runs a pod in a virtual machine, and is that machine's init. */
#include "rkt/engine/stage1.h"
#include "rkt/vm/forward.h"
#include "rkt/vm/host.h"
#include "rkt/vm/session.h"

static const struct verb verbs[] = {
    {"run", "UUID", "Run the pod in a virtual machine", vm_run, NULL},
    {"enter", "-- COMMAND...", "Run a command beside an app", NULL, session_enter},
    {"stop", "UUID", "Ask the pod to end", engine_stop, NULL},
    {"kill", "UUID", "Send a signal to one app or to all", session_kill, NULL},
    {"forward", "-- PORT", "Connect the socket on descriptor 0 to a port", NULL, forward_connect},
    {"gc", "UUID", "Remove what an ended pod left outside its directory", engine_gc, NULL},
    {NULL},
};

int main(int argc, char **argv)
{
    if (getpid() == 1 && argc > 0 && strcmp(argv[0], GUEST_INIT) == 0)
        guest_main();
    return stage1_main("rkt-stage1-kvm", verbs, argc, argv);
}
