title: The active vault is sealed
description: A standby takes over within a minute, and the sealed vault comes back without a person.

configuration:
  machines: {type: env, key: STEAD_DRILL_MACHINES}
  url: '' # A page that the pods serve.
machines: ${machines}
secrets:
  vault:
    token: {type: env, key: VAULT_TOKEN}

runtime:
  hypothesis:
    strategy: continuously

steady-state-hypothesis:
  title: The fleet serves its clients, and is healthy
  probes:
    - name: a vault is active
      type: probe
      tolerance: {type: regex, target: stdout, pattern: '"vault": ?"active"'}
      provider: {type: process, path: stead, arguments: [status, --json], timeout: 60}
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
  - name: seal the active vault
    type: action
    provider: {type: fault, fault: seal-vault, token: '${token}', duration: 5m}
    pauses: {after: 2}
  - name: a standby takes over
    type: probe
    provider: {type: recovery, probe: a vault is active, timeout: 1m}
  - name: the pods serve meanwhile
    type: probe
    provider: {type: recovery, probe: 'the pods serve the url, if there is one', timeout: 1m}
  - name: restart it, so that the agent unseals it
    type: action
    provider: {type: undo}
  - name: the whole fleet recovers
    type: probe
    provider: {type: recovery, timeout: 3m}
