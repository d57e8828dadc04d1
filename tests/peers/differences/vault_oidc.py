"""Identity tokens and the OIDC provider of vault."""
from differences.row import Difference as D

DIFFERENCES = {
    "vault as an OIDC provider": [
        D("The refusal of `request` and `request_uri` repeats `state`, as OAuth demands. Vault leaves it empty.",
          ["authorize {'request*"], ['body.state: "s" instead of ""']),
        D("Introspection says in its own words why a token is not active. Vault quotes its library.",
          ["introspect audience", "introspect malformed"], ["body.error: *"]),
        D("A template may close two objects with `}}`. Vault takes that for the end of a parameter, and refuses it.",
          ['template {"a": {"b": 1}}'], ["status: 200 instead of 400", "body.*"]),
        D("A template in which metadata or names could decide which claims there are is refused. Vault accepts it.",
          ["template {{identity.entity.metadata}}"], ["status: 400 instead of 200", "body.*"]),
    ],
}
