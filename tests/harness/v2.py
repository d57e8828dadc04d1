"""A client of the v2 API, and requests by chance."""
import base64
import collections
import http.client
import json
import random
import urllib.parse

from harness.gateway import TIMEOUT_S, Call

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


class Answer(collections.namedtuple("Answer", "status headers text")):
    @property
    def json(self):
        return json.loads(self.text)

    @property
    def node(self):
        assert self.status < 300, self.text
        return self.json["node"]


class V2:
    """One connection. user: "name:password"."""

    def __init__(self, server, user=None, context=None):
        self.server = server
        self.headers = {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()} if user else {}
        self.connection = (http.client.HTTPSConnection(server.target, timeout=TIMEOUT_S, context=context) if context
                           else http.client.HTTPConnection(server.target, timeout=TIMEOUT_S))

    def __del__(self):
        self.connection.close()

    def ask(self, method, path, body=None, headers=FORM):
        """path: behind /v2, as it is sent. body: text, or what becomes JSON."""
        if isinstance(body, dict):
            body, headers = json.dumps(body), {"Content-Type": "application/json"}
        self.connection.request(method, "/v2" + path, body, {**headers, **self.headers})
        answer = self.connection.getresponse()
        return Answer(answer.status, answer.headers, answer.read().decode())

    def key(self, method, key, **form):
        text = urllib.parse.urlencode({k: str(v).lower() if isinstance(v, bool) else v for k, v in form.items()})
        path = "/keys" + urllib.parse.quote(key)
        return self.ask(method, path, text) if method in ("PUT", "POST") else self.ask(method, f"{path}?{text}")

    def set(self, key, value="", **form):
        return self.key("PUT", key, value=value, **form).node

    def get(self, key, **form):
        return self.key("GET", key, **form).node

    def watch(self, key, **form):
        """It stands when this returns; .line() gives its next event."""
        call = Call(self.server, f"/v2/keys{key}?" + urllib.parse.urlencode({"wait": "true", **form}), method="GET", headers=self.headers)
        assert call.answer.status == 200, call.answer.read()
        return call

    def everything(self):
        """The index, and all that is not hidden, without the seconds that are left."""
        answer = self.key("GET", "/", recursive=True, sorted=True, quorum=True)
        assert answer.status == 200, answer.text
        return answer.headers["X-Etcd-Index"], json.loads(answer.text, object_hook=lambda o: {k: v for k, v in o.items() if k != "ttl"})


def by_chance(seed, count, index):
    """(method, key, form): few names, so that they meet. index(): that of the last change."""
    r = random.Random(seed)
    for _ in range(count):
        key = "".join("/" + r.choice(["a", "a", "b", "b", "ab", "_h", "ü <&>", "l" * 450]) for _ in range(r.choice([0, 1, 1, 2, 2, 2, 3, 3])))
        method = r.choice(["PUT"] * 6 + ["POST", "DELETE", "DELETE", "GET", "GET"])
        wishes = {"value": (.7, r.choice(["", "1", "2", "line\n\"two\""])), "dir": (.2, True), "recursive": (.3, True),
                  "ttl": (.2, r.choice(["", 1000, 5000])), "prevExist": (.2, r.random() < .6), "prevValue": (.12, r.choice(["1", "2"])),
                  "prevIndex": (.12, max(0, index() - r.randrange(4))), "refresh": (.08, True), "noValueOnSuccess": (.05, True), "sorted": (1, True)}
        yield method, key or "/", {name: value for name, (chance, value) in wishes.items() if r.random() < chance}


def live(clients, seed, count=300):
    """Sends such requests to the clients in turn."""
    index = 0
    for i, (method, key, form) in enumerate(by_chance(seed, count, lambda: index)):
        index = max(index, int(clients[i % len(clients)].key(method, key, **form).headers["X-Etcd-Index"]))
