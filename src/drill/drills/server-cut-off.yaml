title: A server is cut off
description: The other servers go on within a minute, and it catches up when its link is back. Run this on another server.

configuration:
  machine: {type: env, key: STEAD_DRILL_MACHINE}
machines: ['${machine}']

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
  - name: cut the server off
    type: action
    provider: {type: fault, fault: cut-link, machine: '${machine}', duration: 2m}
    pauses: {after: 2}
  - name: the other servers take writes
    type: probe
    provider: {type: recovery, probe: etcd takes a write, timeout: 1m}
  - name: restore its link
    type: action
    provider: {type: undo}
  - name: the whole fleet recovers
    type: probe
    provider: {type: recovery, timeout: 3m}
