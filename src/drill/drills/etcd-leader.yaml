title: etcd's leader stops
description: Another member takes over within a minute, and the old leader comes back as a follower.

configuration:
  machines: {type: env, key: STEAD_DRILL_MACHINES}
machines: ${machines}

runtime:
  hypothesis:
    strategy: continuously

steady-state-hypothesis:
  title: The fleet serves its clients, and is healthy
  probes:
    - name: etcd takes a write
      type: probe
      tolerance: 0
      provider:
        type: process
        path: stead
        arguments: [etcdctl, --command-timeout=1s, put, /stead/drill/probe, written]
        timeout: 10
    - name: stead status finds no problem
      type: probe
      tolerance: 0
      provider: {type: process, path: stead, arguments: [status], timeout: 60}

method:
  - name: stop etcd's leader
    type: action
    provider: {type: fault, fault: stop-leader, of: etcd, duration: 2m}
    pauses: {after: 2}
  - name: the other members take writes
    type: probe
    provider: {type: recovery, probe: etcd takes a write, timeout: 1m}
  - name: start it again
    type: action
    provider: {type: undo}
  - name: the whole fleet recovers
    type: probe
    provider: {type: recovery, timeout: 3m}
