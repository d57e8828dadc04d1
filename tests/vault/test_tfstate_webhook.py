"""The webhook that announces held plans."""
import hmac
import http.client
import json
import socket

import pytest

from harness.tfstate import login, set_up, submit
from harness.wait import until


def receive(listener, status):
    with listener.accept()[0] as connection, connection.makefile("rb") as stream:
        assert stream.readline().startswith(b"POST /hidden-path ")
        headers = http.client.parse_headers(stream)
        body = stream.read(int(headers["Content-Length"]))
        connection.sendall(f"HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n".encode())
        return headers, body


@pytest.mark.slow
def test_a_held_plan_is_announced_despite_a_failure_and_a_restart(fresh):
    c, ann = set_up(fresh).client, login(fresh, "ann", "developer")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        c.must(c.write("terraform/rules/shop"))
        c.must(c.write("terraform/webhooks/shop", url=f"http://127.0.0.1:{listener.getsockname()[1]}/hidden-path\n",
                       hmac_key="hidden-key", ui_address="https://vault.example/"))
        passed, plan = (submit(fresh, ann, "shop/db", action).data for action in ("create", "delete"))
        assert "webhook" not in passed and plan["webhook"] == "queued"

        def outcome():
            return fresh.client.read(f"terraform/plan/{plan['id']}").data["webhook"]
        receive(listener, 500)
        until(lambda: outcome() == "attempt 1 of 5 has failed: status 500")
        assert "status 500" in fresh.log and "hidden-" not in fresh.log + c.read("terraform/webhooks/shop").text
        fresh.kill()
        fresh.start().unseal()
        headers, body = receive(listener, 200)
        until(lambda: outcome() == "sent")
    link = f"https://vault.example/ui/vault/secrets/terraform/plans/{plan['id']}"
    assert headers["X-Hub-Signature-256"] == "sha256=" + hmac.digest(b"hidden-key", body, "sha256").hex()
    assert json.loads(body) == {"text": f"The plan `{plan['id']}` of `token-ann` waits for approval: {link}", "link": link,
                                **{key: plan[key] for key in ("id", "state", "hash", "changes", "expires")}}


@pytest.mark.slow
def test_a_silent_webhook_delays_no_other(fresh):
    c, ann = set_up(fresh).client, login(fresh, "ann", "developer")
    c.must(c.write("terraform/rules/shop"))
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.create_server(("127.0.0.1", 0)) as listener:
        for path, server in ("shop", silent), ("shop/b", listener), ("shop-gone", silent):
            server.settimeout(60)
            c.must(c.write(f"terraform/webhooks/{path}", url=f"http://127.0.0.1:{server.getsockname()[1]}/hidden-path",
                           ui_address="https://vault.example"))
        first = submit(fresh, ann, "shop/a", "delete").data
        with silent.accept()[0]:
            c.must(c.write("terraform/rules/shop-gone"))
            orphan = submit(fresh, login(fresh, "olga", "operator"), "shop-gone", "delete").data
            c.must(c.delete("terraform/webhooks/shop-gone"))
            second = submit(fresh, ann, "shop/b", "delete").data
            assert json.loads(receive(listener, 200)[1])["id"] == second["id"]
            assert c.read(f"terraform/plan/{first['id']}").data["webhook"] == "sending"
            until(lambda: c.read(f"terraform/plan/{orphan['id']}").data["webhook"] == "no longer needed")


def test_a_link_says_what_to_do_while_the_ui_is_off(root):
    said = root.raw("GET", "/ui/vault/secrets/terraform/plans/shop/a/5f0c2a9e81d7").errors[0]
    assert "stead config set vault.ui true" in said and "stead approve" in said


def test_a_webhook_is_checked_listed_and_deleted(vault, root):
    set_up(vault)
    good = {"url": "https://chat.example/a", "ui_address": "https://vault.example"}
    assert [root.write("terraform/webhooks/a", **good | wrong).status for wrong in ({"url": "chat"}, {"ui_address": "vault"}, {})] == [400, 400, 204]
    assert root.read("terraform/webhooks", list="true").data["keys"] == ["a"]
    for change, signed in (good | {"hmac_key": "k"}, True), (good, True), ({"url": "https://chat.example/b"}, True), ({"hmac_key": ""}, False):
        root.must(root.write("terraform/webhooks/a", **change))
        assert root.read("terraform/webhooks/a").data == {"signed": signed, "ca_cert": "", "ui_address": good["ui_address"]}
    root.must(root.delete("terraform/webhooks/a"))
    assert root.read("terraform/webhooks/a").status == 404
