"""vault on several nodes, with Raft."""
from differences.row import Difference as D

DIFFERENCES = {
    "vault raft": [
        D("`vault status` shows a sealed node's applied index.",
          ["own command/sealed/status", "own command/removed/status"], ["stdout: adds 'Raft Applied Index *'"]),
        D("A malformed parameter of `sys/health`, and a GET of `sys/step-down`, get an error that says what is wrong. Vault sends the "
          "same status with an empty list of errors.",
          ["*/health?standbyok=yes", "*/health?standbycode=x", "*/step-down by GET"], ["errors: [*] instead of []"]),
        D("`sys/health` of a standby has no `last_request_forwarding_heartbeat_ms`, because forwarding has no heartbeat of its own.",
          ["standby/health?*"], ["last_request_forwarding_heartbeat_ms: missing"]),
        D("Until a second node joins, the first has no Raft log, and so its `sys/leader` has no indexes.",
          ["alone/leader"], ["raft_applied_index: missing", "raft_committed_index: missing"]),
        D("`X-Vault-Raft-Node-ID` and `X-Vault-Hostname` name the node that the client is connected to. Vault names the active node "
          "if the request was forwarded.", ["standby/*"], ['X-Vault-Raft-Node-ID: "n2" instead of "n1"']),
        D("The header `X-Vault-Forward` is ignored, because a read at a standby is never stale. Vault refuses the request.",
          ["*/X-Vault-Forward"], ["HTTP status: 200 instead of 400", "errors: missing", "*: extra"]),
        D("A join without an address and a restore of something that is no snapshot are the client's errors. Vault reports them as "
          "the server's.", ["join/no address", "active/restore no snapshot"], ["HTTP status: 400 instead of 500", "errors.0: *"]),
        D("A join without an address is refused at a member too. Vault reports there that it has joined.",
          ["join/a member without an address"], ["HTTP status: 400 instead of 200", "errors: extra", "joined: missing"]),
        D("A join that fails says why, where Vault only says that it got no challenge. The errors for a join of a removed node and "
          "for wrong durations of the autopilot have other words.",
          ["join/nobody there", "join/a new node", "removed/join", "autopilot/cleanup too early", "autopilot/no duration"],
          ["errors.0: *"]),
        D("`remove-peer` with an unknown id responds with 200 and a warning, so that a mistyped id is noticed. Vault responds with 204.",
          ["*/remove a stranger"], ["HTTP status: 200 instead of 204", "*: extra"]),
        D("The autopilot takes `disable_upgrade_migration`, as in earlier releases, and never migrates. Vault refuses it outside "
          "its Enterprise edition.", ["autopilot/upgrade migration"], ["HTTP status: 204 instead of 400", "errors: missing"]),
        D("Into a pipe or a file, `operator raft autopilot get-config` and `state` print the API's names, as in earlier releases. "
          "Vault prints there what it prints on a terminal.",
          ["own command/*/operator raft autopilot get-config"], ["stdout: adds '*_*'", "stdout: lacks '*'"]),
    ],
}
