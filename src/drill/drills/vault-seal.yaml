title: The active vault is sealed
description: A standby takes over within a minute, and the sealed vault comes back without a person.

configuration:
  machines: {type: env, key: STEAD_DRILL_MACHINES}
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
    - name: stead status finds no problem
      type: probe
      tolerance: 0
      provider: {type: process, path: stead, arguments: [status], timeout: 60}

method:
  - name: seal the active vault
    type: action
    provider: {type: fault, fault: seal-vault, token: '${token}', duration: 2m}
    pauses: {after: 2}
  - name: a standby takes over
    type: probe
    provider: {type: recovery, probe: a vault is active, timeout: 1m}
  - name: restart it, so that the agent unseals it
    type: action
    provider: {type: undo}
  - name: the whole fleet recovers
    type: probe
    provider: {type: recovery, timeout: 3m}
