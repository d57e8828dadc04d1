"""How the files of the web UI are served. test_ui.py uses them in a browser."""
import re

import pytest

from harness.vault import VaultServer

SENT_MAX = 200 * 1024


@pytest.fixture(scope="module")
def vault():
    with VaultServer(settings="ui = true") as server:
        yield server.start().init_and_unseal()


def test_all_that_the_page_loads_is_here_and_small(root):
    sizes, wanted = {}, ["/ui/vault/secrets/a%2Fb/kv/list"]
    while wanted:
        if (path := wanted.pop()) not in sizes:
            response = root.must(root.raw("GET", path, by=""), 200)
            sizes[path] = len(response.body)
            assert "default-src 'none'" in response.headers["Content-Security-Policy"] and "unsafe" not in str(response.headers)
            wanted += [f"/ui/assets/{name}" for name in re.findall(r"""(?:from '\./|"/ui/assets/)([\w.]+)""", response.text)]
    assert "/ui/assets/pki.js" in sizes and sum(sizes.values()) <= SENT_MAX


@pytest.mark.parametrize("method,path,status", [
    ("GET", "/", 307), ("GET", "/ui", 307), ("HEAD", "/ui/", 200), ("POST", "/ui/", 404), ("GET", "/uix", 404),
    ("GET", "/ui/assets/none.js", 404), ("GET", "/ui/assets/../../v1/sys/health", 404)])
def test_other_requests(root, method, path, status):
    assert root.raw(method, path).status == status


def test_it_is_off_unless_it_is_asked_for(fresh):
    assert "ui = true" in fresh.client.must(fresh.client.raw("GET", "/ui/"), 404).text
    assert fresh.client.raw("GET", "/").status == 404


def test_the_operators_headers_are_sent(root):
    root.must(root.write("sys/config/ui/headers/X-Team", values=["a", "b"]))
    root.must(root.write("sys/config/ui/headers/Referrer-Policy", values=["origin"]))
    for name, values in ("Content-Length", ["1"]), ("X-Many", ["v"] * 30), ("X-Long", ["v" * 9000]):
        root.must(root.write(f"sys/config/ui/headers/{name}", values=values), 400)
    headers = root.raw("GET", "/ui/").headers
    assert (headers.get_all("X-Team"), headers.get_all("Referrer-Policy")) == (["a", "b"], ["origin"])
