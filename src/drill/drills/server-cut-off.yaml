title: A server is cut off
description: The other servers go on within a minute, and it catches up when its link is back. Run this on another server.

configuration:
  machine: {type: env, key: STEAD_DRILL_MACHINE}
  url: '' # A page that the pods serve.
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
  - name: cut the server off
    type: action
    provider: {type: fault, fault: cut-link, machine: '${machine}', duration: 8m}
    pauses: {after: 2}
  - name: the other servers take writes
    type: probe
    provider: {type: recovery, probe: etcd takes a write, timeout: 1m}
  # Until then, its pods count as ready.
  - name: Kubernetes notices it
    type: action
    provider:
      type: process
      path: /bin/sh
      arguments:
        - -c
        - |
          systemctl -q is-enabled stead-kube-apiserver || exec echo Kubernetes is off
          until stead kubectl --request-timeout=5s get nodes -o wide |
            awk -v m="$1" '{ sub(".*[/@]", "", m) } $1 == m || $6 == m' | grep NotReady; do sleep 2; done
        - sh
        - ${machine}
      timeout: 3m
  - name: the pods serve meanwhile
    type: probe
    provider: {type: recovery, probe: 'the pods serve the url, if there is one', timeout: 1m}
  - name: restore its link
    type: action
    provider: {type: undo}
  - name: the whole fleet recovers
    type: probe
    provider: {type: recovery, timeout: 3m}
