"""vault's engine terraform-state: a mount with two people and their policies, and the requests of OpenTofu's http backend."""
import base64
import hashlib
import json
import os
import subprocess
import uuid

from harness import plan_file
from harness.ring import program
from harness.vault import b64, inherited_environment

MOUNT = "terraform"
DEVELOPER = """
path "terraform/plans"         { capabilities = ["read"] }
path "terraform/+/shop/*"      { capabilities = ["read", "list"] }
path "terraform/state/shop/*"  { capabilities = ["read", "list", "update"] }
path "terraform/lock/shop/*"   { capabilities = ["read", "update", "delete"] }
path "terraform/submit/shop/*" { capabilities = ["update"] }
path "terraform/reject/shop/*" { capabilities = ["update"] }
"""
OPERATOR = 'path "terraform/*" { capabilities = ["read", "list", "update", "delete"] }'
APPLY, PLAN = "OperationTypeApply", "OperationTypePlan"


def set_up(server):
    server.mount(MOUNT, "terraform-state")
    server.policy("developer", DEVELOPER)
    server.policy("operator", OPERATOR)
    server.client.must(server.client.write("auth/token/roles/people", allowed_entity_aliases="*"))
    return server


def login(server, person, *policies):
    """A new token of that person's entity."""
    c = server.client
    made = c.write("auth/token/create/people", entity_alias=person, display_name=person, policies=list(policies))
    return c.must(made).auth["client_token"]


def state_text(serial, lineage="one", **more):
    return json.dumps({"version": 4, "serial": serial, "lineage": lineage, **more}).encode()


class Backend:
    """Sends what OpenTofu 1.11 sends for one command."""

    def __init__(self, server, token, name, plan=None):
        self.server, self.token, self.name = server, token, name
        self.id = str(uuid.uuid4())
        self.query = f"?plan={plan.rpartition('/')[2]}" if plan else ""

    def send(self, method, route, query="", body=None, md5=None):
        headers = {"Authorization": "Basic " + b64("anyone:" + self.token)}
        if body:
            headers |= {"Content-Type": "application/json", "Content-MD5": md5 or base64.b64encode(hashlib.md5(body).digest())}
        with self.server.new_client("") as c:
            return c.raw(method, f"/v1/{MOUNT}/{route}/{self.name}{query}", body, headers)

    def claim(self, operation):
        return json.dumps({"ID": self.id, "Operation": operation, "Info": "", "Who": "claimed@host" if operation else "",
                           "Version": "1.11.5", "Created": "2026-01-02T03:04:05.678Z", "Path": ""}).encode()

    def get(self, query=""):
        return self.send("GET", "state", query)

    def lock(self, operation=APPLY):
        return self.send("LOCK", "lock", self.query, self.claim(operation))

    def post(self, body, **kw):
        return self.send("POST", "state", f"?ID={self.id}", body, **kw)

    def unlock(self, operation=APPLY):
        return self.send("UNLOCK", "lock", "", self.claim(operation))

    def force_unlock(self, lock_id):
        self.id = lock_id
        return self.unlock("")

    def apply(self, body):
        responses = [self.lock(), self.post(body), self.unlock()]
        assert [r.status for r in responses] == [200] * 3, responses


def submit(server, token, name, *actions, file=None, **summary):
    """Stores a plan with one change for each action. Unless a file is given, it has a new one with those changes."""
    changes = summary.get("changes", [{"address": f"t.r{i}", "type": "t", "action": action} for i, action in enumerate(actions)])
    with server.new_client(token) as c:
        history = c.must(c.read(f"{MOUNT}/versions/{name}")).data
        version = history["current_version"]
        prior = {key: v[key] for v in history["versions"] if v["version"] == version for key in ("serial", "lineage")}
        message = plan_file.message(*(plan_file.change(one.get("address", ""), one["action"]) for one in changes))
        file = file or plan_file.archive(message, ("unique", os.urandom(20)), **prior)
        summary = {"format": 1, "state": name, "state_version": version, "plan_sha256": hashlib.sha256(file).hexdigest(),
                   "changes": changes, "provisioners": [], **summary}
        return c.write(f"{MOUNT}/submit/{name}", summary=json.dumps(summary), file=b64(file))


class Person:
    """Somebody who runs stead in a directory."""

    def __init__(self, server, token, directory, **env):
        self.token, self.dir = token, directory
        self.env = {**inherited_environment(), "VAULT_ADDR": server.url, "VAULT_TOKEN": token, "HOME": str(directory),
                    "STEAD_CLIENT_SETTINGS": "", "CHECKPOINT_DISABLE": "1", **env}

    def start(self, *words, **kw):
        return subprocess.Popen([program("stead"), *words], cwd=self.dir, env=self.env, text=True,
                                **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, **kw})

    def run(self, *words, status=0):
        """Returns both outputs."""
        with self.start(*words) as process:
            output = process.communicate()[0]
        assert process.returncode == status, output[-3000:]
        return output

    def plan(self, *words):
        """Returns the id."""
        return self.run("plan", *words).split()[-1]
