"""Every path and parameter in the OpenAPI document of HashiCorp's Vault, for the engines in vault_fields/.

The case "paths" lists the operations that ours lacks. The case "PATH" writes the least body and reads it back. The cases
"PATH FIELD: SPELLING" add one field, and report only what "PATH" did not.
"""
import json
import re
import string

import pytest

from compare import Comparison, findings, matches
from harness.vault import VaultServer
from harness.wait import until
from originals import OriginalVault, release
from vault_fields import ENGINES
from vault_spellings import ABSENT, cases
from vault_values import stable

pytestmark = pytest.mark.slow

PARAMETER = r"\{[^}]*\}"
METHODS = ("get", "post", "patch", "delete")


def filled(value, words):
    if isinstance(value, dict):
        return {k: filled(v, words) for k, v in value.items()}
    if isinstance(value, list):
        return [filled(v, words) for v in value]
    return string.Template(value).safe_substitute(words) if isinstance(value, str) else value


def typed(value, keys):
    """The value with the name of the type in place of each of these fields."""
    if isinstance(value, dict):
        return {k: type(v).__name__ if k in keys else typed(v, keys) for k, v in value.items()}
    return [typed(v, keys) for v in value] if isinstance(value, list) else value


class Side:
    """One of the two servers, with the engine mounted."""

    def __init__(self, server, engine):
        self.client, self.engine = server.client, engine
        self.words = {"address": server.url}
        self.original = isinstance(server, OriginalVault)

    def call(self, method, path, body=None):
        def when_ready():
            """The original prepares a new mount of kv version 2 in the background, and refuses requests meanwhile."""
            response = self.client.call(method, f"{self.engine.mount}/{path}", body)
            return None if "Upgrading from non-versioned to versioned" in response.text else response
        return until(when_ready)

    def new_mount(self):
        c, engine = self.client, self.engine
        if engine.enable:
            path = "sys/" + (engine.mount if engine.mount.startswith("auth/") else f"mounts/{engine.mount}")
            c.must(c.delete(path))
            c.must(c.write(path, engine.enable))
        self.words |= (engine.setup and engine.setup(c)) or {}

    def paths(self):
        """The engine's part of the server's OpenAPI document, with the fields of each POST."""
        document, prefix = self.client.read("sys/internal/specs/openapi").json, f"/{self.engine.mount}/"
        paths = {path[len(prefix):]: item for path, item in document["paths"].items() if path.startswith(prefix)}
        for item in paths.values():
            schema = item.get("post", {}).get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
            if "$ref" in schema:
                schema = document["components"]["schemas"][schema["$ref"].split("/")[-1]]
            item["fields"] = schema.get("properties", {})
        return paths

    def outcome(self, response, resource, name):
        """The original has the status 500 for many mistakes of the client. Ours has it only where clients depend on that."""
        if response.status >= 400:
            failed = response.status >= 500 and not self.original and not re.search(r'key \S+ already exists', response.text)
            return f"{'failed' if failed else 'refused'}: {response.text.strip()}"
        body = json.loads(response.text.replace(name, "$name")) if response.body else {}
        result = {key: body[key] for key in ("data", "auth") if body.get(key) is not None}
        if any("unrecognized parameters" in warning for warning in body.get("warnings") or ()):
            result["ignored"] = True
        return stable(self.engine.describe(typed(result, resource.varies)))

    def run(self, resource, bodies, name):
        """Writes the bodies in turn, and gives the outcomes of the last write and of a read."""
        path = resource.write or re.sub(PARAMETER, "$name", resource.path)
        if resource.new_mount or not (resource.same_mount or "$name" in path + json.dumps(resource.body)):
            self.new_mount() if self.engine.enable else self.call("DELETE", path)
        words = {**self.words, "name": name, **((resource.setup and resource.setup(self.client, name)) or {})}
        for body in bodies:
            try:
                response = self.call("POST", filled(path, words), filled(body, words))
            except ConnectionError:
                if self.original:  # Its handler has panicked, as some do on null.
                    return {"write": "refused: the connection was closed"}
                raise
            if response.status == 200 and response.body:
                words |= {f"data_{key}": value for key, value in (response.json.get("data") or {}).items()}
        result = {"write": self.outcome(response, resource, name)}
        if resource.read is not None and response.status < 400:
            result["read"] = self.outcome(self.call("GET", filled(resource.read or path, words)), resource, name)
        return result


def differences(ours, theirs):
    """Two refusals are equal whatever their words. After a refusal of one side, nothing else is compared."""
    for step in ("write", "read"):
        our, their = ours.get(step, {}), theirs.get(step, {})
        if isinstance(our, str) or isinstance(their, str):
            if not (str(our).startswith("refused") and isinstance(their, str)):
                yield f"{step}: {our if isinstance(our, str) else 'accepted'} instead of {their if isinstance(their, str) else 'accepted'}"
            return
        yield from findings(our, their, step)


def methods_of(paths, path):
    """The methods that a document has for a path of the other's. A parameter stands for any one segment."""
    def serves(own):
        return re.fullmatch("[^/]+".join(map(re.escape, re.split(PARAMETER, own.rstrip("/")))), path.rstrip("/"))
    return {method for own, item in paths.items() if serves(own) for method in METHODS if method in item}


def bodies_of(resource, field, values):
    needs = resource.needs.get(field, {})
    base = {key: value for key, value in {**resource.body, **needs}.items() if value is not None}
    return [resource.body if value is ABSENT else {**base, field: value} for value in values]


def compare_resource(resource, fields, sides, names):
    """Yields each case with each of its findings."""
    def run(bodies):
        name = next(names)
        return [side.run(resource, bodies, name) for side in sides]

    for side in sides:
        side.new_mount()
    ours, theirs = run([resource.body])
    assert not any(isinstance(step, str) for step in theirs.values()), f"{resource.path}: the original responds with {theirs}"
    known = list(differences(ours, theirs))
    yield from ((resource.path, finding) for finding in known)
    unknown = {*resource.samples, *resource.also, *resource.needs, *resource.skip} - {*fields}
    assert not unknown, f"{resource.path}: the original has no {unknown}"
    for field in sorted({*fields} - {*resource.skip}):
        sample = resource.samples.get(field, resource.body.get(field))
        for spelling, values in cases(fields[field], sample, resource.also.get(field, ())).items():
            found = differences(*run(bodies_of(resource, field, values)))
            yield from ((f"{resource.path} {field}: {spelling}", finding) for finding in found if finding not in known)


@pytest.mark.parametrize("engine", ENGINES, ids=lambda engine: engine.name)
def test_paths_and_fields(engine, record_property):
    with OriginalVault() as theirs, VaultServer() as ours:
        comparison = Comparison(f"vault fields of {engine.name}", release(theirs.binary, "version"))
        sides = [Side(server.start().init_and_unseal(), engine) for server in (ours, theirs)]
        for side in sides:
            side.new_mount()
        our_paths, their_paths = (side.paths() for side in sides)
        covered = [resource.path for resource in engine.resources]
        for path, item in their_paths.items():
            served = methods_of(our_paths, path) | ({"get", "post"} if path in covered else set())
            comparison.found += [("paths", f"lacks {m.upper()} {path}") for m in METHODS if m in item and m not in served]
            if item["fields"] and "post" in served and path not in covered:
                if not any(matches(pattern, path) for pattern in engine.actions):
                    comparison.found.append(("paths", f"the table has no row for {path}"))
                own = {field for own, item in our_paths.items() if methods_of({own: item}, path) for field in item["fields"]}
                comparison.found += [("paths", f"lacks the parameter {field} of {path}") for field in item["fields"] if field not in own]
        names = (f"case{number}x" for number in range(10 ** 6))
        for resource in engine.resources:
            comparison.found += compare_resource(resource, their_paths[resource.path]["fields"], sides, names)
        record_property("cases", int(next(names)[4:-1]))
    comparison.check()
