"""How the paths and fields of vault's engines and auth methods differ from Vault 2.0."""
from differences.row import Difference as D

DIFFERENCES = {
    "vault fields of kv 1": [],
    "vault fields of cubbyhole": [],
    "vault fields of kv 2": [
        D("kv does not record who changed a secret.", ["*/{path}"], ["read.data.*_by: missing"]),
        D("A list cannot leave out deleted secrets.", ["metadata/{path} exclude_deleted: *"], ["write.ignored: extra"]),
        D("Empty, null and negative values are read differently.", ["*: *"], ["* instead of *"]),
    ],
}
