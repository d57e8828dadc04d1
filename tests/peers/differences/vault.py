"""The server and the command line of vault."""
from differences.row import Difference as D

DIFFERENCES = {
    "vault server": [
        # Ours behaves differently.
        D("Malformed JSON is the client's error. Vault reports it as the server's.",
          ["errors/bad json"], ["HTTP status: 400 instead of 500"]),
        D("A PATCH without a content type is refused like one with the wrong type.",
          ["errors/patch without type"], ["HTTP status: 415 instead of 400", 'errors.0: "PATCH requires Content-Type *" instead of *']),

        # The shape of a response differs.
        D("Token accessors are longer.", ["tokens/create"], ["length of auth.accessor: 31 instead of 24"]),
        D("Where nothing is set, one server gives null and the other an empty list or object. Clients treat them alike.",
          ["kv1/read mount", "tokens/read role", "approle/read role"],
          ["options: null instead of {}", "data.options: null instead of {}", "data.allowed_entity_aliases: [] instead of null",
           "data.secret_id_bound_cidrs: [] instead of null"]),
        D("Engines report the server's version, because they are not plugins with versions of their own.",
          ["kv1/read mount", "kv2/find mount"], ['*running_plugin_version: "v2.0.*+builtin.vault" instead of "v*+builtin"']),
        D("A PATCH of a missing secret has a body with an empty list of errors.",
          ["kv2/patch nothing"], ["errors: extra", "body: missing"]),
        D("A PATCH of a deleted version also has the fields of a read, as in earlier releases. Vault responds with the metadata alone.",
          ["kv2/patch deleted"], ["data.data: extra", "data.metadata: extra"]),
        D("Roles and users repeat their settings under the deprecated names, as in earlier releases. Vault does so only if those names were used.",
          ["tokens/read role", "userpass/read user", "approle/read role"],
          ["data.period: 10800 instead of 0", "data.policies: extra", "data.ttl: extra"]),
        D("Data that was wrapped by sys/wrapping/wrap is repeated at the top level when it is unwrapped, as in earlier releases.",
          ["wrapping/unwrap"], ["x: extra"]),
        D("An AES key shows its mode.", ["transit/create key", "transit/rotate", "transit/configure", "transit/read key"],
          ["data.cipher_mode: extra"]),

        # Vault has features that ours lacks.
        D("An author in kv's metadata has no client_id unless it has an entity. Vault makes one up for its count of clients.",
          ["kv2/read metadata"], ["data.*_by.client_id: missing"]),
        D("There is no built-in policy default-ceiling.", ["policies/list"],
          ['data.keys: ["default", "reader", "root"] instead of ["default", "default-ceiling", "reader", "root"]']),

        # Warnings and errors have other texts.
        D("pki does not warn of a mount without URLs, or of a role with leases.",
          ["pki/root", "pki/request intermediate", "pki/sign intermediate", "pki/set intermediate", "leases/root", "leases/write role"],
          ["warnings: null instead of [\"This mount hasn't configured any authority information access *\"]",
           'warnings: null instead of ["it is encouraged to disable generate_lease *"]']),
        D("The warning about a shortened TTL is given once. Vault gives it twice.",
          ["pki/issue for too long"], ['warnings: ["TTL * is being used"] instead of ["TTL * is being used", "TTL * is being used"]']),
        D("Syntax errors are in the words of our own parsers. Vault passes on those of its Go libraries.",
          ["policies/bad syntax", "errors/bad json", "errors/json list", "errors/wrong type", "errors/bad duration", "wrapping/bad ttl"],
          ['errors.0: "failed to parse policy: line *" instead of *', 'errors.0: "failed to parse JSON input: line *" instead of *',
           'errors.0: "Field validation failed: *" instead of *', 'errors.0: "error parsing X-Vault-Wrap-TTL: *" instead of *']),
        D("The same refusal is worded differently.",
          ["policies/bad capability", "tokens/create beyond role", "userpass/no password", "transit/encrypt no base64"],
          ["errors.0: \"*invalid capability 'fly'\" instead of *", 'errors.0: "token policies *" instead of "* or glob policies ([])"',
           'errors.0: "missing password" instead of "invalid credentials"',
           'errors.0: "failed to base64-decode plaintext: *" instead of *']),
    ],
    "their vault CLI, our server": [
        D("There is no built-in mount agent-registry.", ["secrets list"], ["stdout: lacks 'agent-registry/ *'"]),
        D("There is no built-in policy default-ceiling.", ["policy list"], ["stdout: lacks 'default-ceiling'"]),
        D("An author in kv's metadata has no client_id unless it has an entity. Vault makes one up for its count of clients.",
          ["kv metadata get kv2/a"], ["stdout: adds '*_by *actor*'", "stdout: lacks '*_by *client_id*'"]),
    ],
    "our vault CLI, their server": [
        D("In YAML, text that begins with a digit and consists of the characters of numbers and dates is quoted.",
          ["read -format=yaml kv1/a"], ["stdout: adds ' id: \"1a-2b\"'", "stdout: lacks ' id: 1a-2b'"]),
        D("kv rollback prints the path and a heading, as kv put does.", ["kv rollback -version=1 kv2/a"],
          ["stdout: adds '== Secret Path =='", "stdout: adds 'kv2/data/a'", "stdout: adds ''", "stdout: adds '======= Metadata ======='"]),
    ],
}
