"""The setting `webhook`. src/fleet/monitor/test_alert.c has the rules for when a message is due."""
import json

import pytest

from harness.fleet import found
from harness.machines import Machines

pytestmark = pytest.mark.slow

# It refuses a server until /srv has a file with its name.
RECEIVER = """
import http.server, json, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        takes = os.path.exists("/srv/" + json.loads(body)["seen_from"])
        if takes and (self.path, self.headers["Content-Type"]) == ("/hush", "application/json"):
            with open("/srv/messages", "ab") as file:
                file.write(body + b"\\n")
        self.send_response(204 if takes else 500)
        self.end_headers()
server = http.server.HTTPServer(("", 8000), Handler)
open("/srv/messages", "w").close()
server.serve_forever()
"""


def test_a_message_is_repeated_until_it_arrives_and_another_server_tells_of_the_senders_death():
    with Machines() as machines:
        _, a, b = found(machines, servers="ab", workers="", options=["--services=none"])
        b.sh("cat >/srv/receiver.py; systemd-run python3 /srv/receiver.py", stdin=RECEIVER)
        b.until("test -e /srv/messages; stead status")
        a.sh("stead config set webhook -", stdin=f"http://{b.address}:8000/hush\n")
        b.until("stead status | grep -E 'a(, b)?: the webhook fails: .* 500'")
        b.sh("touch /srv/a")
        b.until("grep '\"serial\":1' /run/stead-fleet/webhook.json")
        said = a.sh("stead status; journalctl -u stead-fleet; cat /proc/$(systemctl show --value -p MainPID stead-fleet)/maps")
        assert not [word for word in ("webhook fails", "hush", "libcurl") if word in said]

        b.sh("touch /srv/b")
        a.poweroff()
        first, second = map(json.loads, b.until("grep -q down /srv/messages; cat /srv/messages").splitlines())
        assert (first["seen_from"], first["health"]) == ("a", "healthy") and "webhook is set" in first["text"]
        assert (second["seen_from"], second["previous"], second["health"]) == ("b", "healthy", "down")
        assert "etcd has no quorum" in second["text"] and "a: does not respond" in second["problems"]
