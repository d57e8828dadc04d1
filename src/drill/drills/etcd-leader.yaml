title: etcd's leader stops
description: Another member takes over within a minute, and the old leader comes back as a follower.

configuration:
  machines: {type: env, key: STEAD_DRILL_MACHINES}
  url: '' # A page that the pods serve.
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
    - name: Kubernetes' API works, and each workload has a ready pod
      type: probe
      tolerance: 0
      provider:
        type: process
        path: /bin/sh
        arguments:
          - -ec
          - |
            systemctl -q is-enabled stead-kube-apiserver || exec echo Kubernetes is off
            all=$(stead kubectl --request-timeout=5s get deployments,statefulsets -A \
              -o custom-columns=:.metadata.namespace,:.metadata.name,:.spec.replicas,:.status.readyReplicas)
            ! echo "$all" | grep -E ' [1-9][0-9]* +(0|<none>)$'
        timeout: 20
    - name: the pods serve the url, if there is one
      type: probe
      tolerance: 0
      provider:
        type: process
        path: /bin/sh
        arguments: [-ec, '[ -z "$1" ] || for _ in $(seq 10); do curl -fsS -m 5 -o /dev/null -- "$1"; done', sh, '${url}']
        timeout: 60
    - name: stead status finds no problem
      type: probe
      tolerance: 0
      provider: {type: process, path: stead, arguments: [status], timeout: 60}

method:
  - name: stop etcd's leader
    type: action
    provider: {type: fault, fault: stop-leader, of: etcd, duration: 5m}
    pauses: {after: 2}
  - name: the other members take writes
    type: probe
    provider: {type: recovery, probe: etcd takes a write, timeout: 1m}
  - name: the pods serve meanwhile
    type: probe
    provider: {type: recovery, probe: 'the pods serve the url, if there is one', timeout: 1m}
  - name: start it again
    type: action
    provider: {type: undo}
  - name: the whole fleet recovers
    type: probe
    provider: {type: recovery, timeout: 3m}
