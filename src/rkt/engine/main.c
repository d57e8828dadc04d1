/* rkt-stage1: what runs a pod. */
#include "rkt/engine/stage1.h"

static const struct verb verbs[] = {
    {"run", "UUID", "Run the pod; ends with its exit code", engine_run, NULL},
    {"fly", "UUID", "Run the pod's one app in a root of its own, and nothing else", engine_fly,
     NULL},
    {"enter", "-- COMMAND...", "Run a command beside an app", NULL, engine_enter},
    {"stop", "UUID", "Ask the pod to end", engine_stop, NULL},
    {"kill", "UUID", "Send a signal to one app or to all", engine_kill, NULL},
    {"gc", "UUID", "Take away what an ended pod left outside its folder", engine_gc, NULL},
    {NULL},
};

int main(int argc, char **argv)
{
    return stage1_main("rkt-stage1", verbs, argc, argv);
}
