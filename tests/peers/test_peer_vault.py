"""The same requests to our Vault server and to HashiCorp's. Status, content type, the shape of each response and its stable
values are equal, except for what differences/ lists."""
import functools
import json
import string

import pytest

from compare import Comparison
from harness.vault import VaultServer
from harness.wait import until
from originals import OriginalVault, release
from vault_requests import JOBS
from vault_values import stable

pytestmark = pytest.mark.slow


def send(server, request, kept):
    def filled(value):
        if isinstance(value, dict):
            return {k: filled(v) for k, v in value.items()}
        if isinstance(value, list):
            return [filled(v) for v in value]
        return string.Template(value).substitute(kept) if isinstance(value, str) else value

    method, path = filled(request.line).split()
    body = request.body if request.body is None or isinstance(request.body, bytes) else json.dumps(filled(request.body))

    def when_ready():
        """The original prepares a new mount of kv version 2 in the background, and refuses requests meanwhile."""
        response = server.client.raw(method, "/v1/" + path, body, request.headers, filled(request.token))
        return None if "Upgrading from non-versioned to versioned" in response.text else response
    return until(when_ready)


def field_at(path, body):
    return functools.reduce(dict.get, path.split("."), body)


def run(server, requests):
    """The response to each request, reduced to what does not depend on the server or the moment."""
    kept = {"root": server.root_token, "key": server.keys[0]}
    for request in requests:
        response = send(server, request, kept)
        kind = response.headers["Content-Type"]
        body = response.json if kind == "application/json" and response.body else {"body": response.text}
        for name, path in request.keep.items():
            assert response.status == 200, f"{server.binary}: {request.name}: {response}"
            kept[name] = field_at(path, body)
        for field in request.varies:
            body[field] = type(body.get(field)).__name__
        lengths = {f"length of {path}": len(field_at(path, body)) for path in request.measure}
        yield {"HTTP status": response.status, "Content-Type": kind, **lengths, **stable(body)}


def test_same_requests_get_the_same_responses():
    with OriginalVault() as theirs, VaultServer() as ours:
        comparison = Comparison("vault server", release(theirs.binary, "version"))
        for server in (ours, theirs):
            server.start().init_and_unseal()
        for job, requests in JOBS.items():
            for request, our, their in zip(requests, run(ours, requests), run(theirs, requests)):
                assert their["HTTP status"] == request.status, f"{job}/{request.name}: the original responds with {their}"
                comparison.add(f"{job}/{request.name}", our, their)
    comparison.check()
