"""The seal "transit" of vault, its recovery keys and its migrations."""
from differences.row import Difference as D

DIFFERENCES = {
    "vault seal": [
        D("A rekey of the recovery key without a number of shares is the client's error. Vault reports it as the server's.",
          ["recovery/nothing"], ["HTTP status: 400 instead of 500"]),
        D("Every response about a root token that is being generated has the length of the one-time password, as in earlier releases. "
          "Vault gives 0 in the response to a share.", ["root/*"], ["otp_length: 28 instead of 0"]),
        D("Three errors have other words: a threshold above the number of recovery shares, wrong shares in a migration from shares, "
          "and `-migrate` after a migration to shares has been done.",
          ["recovery/threshold above shares", "to transit/wrong 2", "disabled block left/migrate"], ["errors.0: *"]),
        D("`vault operator rekey -init` prints the empty line after its warning on stderr, with the warning. Vault prints it on stdout.",
          ["own commands/rekey barrier", "own commands/rekey recovery"], ["stdout: lacks ''"]),
        D("After a rekey of the root key under an auto seal, the command says that the recovery keys stay. Vault speaks of new shares.",
          ["own commands/rekey barrier 3"], ["stdout: adds *", "stdout: lacks *"]),
    ],
}
