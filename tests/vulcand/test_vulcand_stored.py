"""What the vulcand of release 0.4 has stored. It had one frontend, which redirects every request for a.test, and a certificate from ACME."""
import json
import pathlib
import shutil

from harness.ports import free_port
from harness.ring import needs
from harness.server import Server
from harness.vulcand import new_vulcand
from harness.wait import until
from test_vulcand_acme import New, issued, listen

__all__ = ["new_vulcand"]
pytestmark = needs("vulcand")
DATA = pathlib.Path(__file__).parent / "data"


def test_the_keys_in_etcd_give_the_route_and_the_certificate(new_vulcand: New, fresh: Server) -> None:
    """No CA responds, so vulcand serves the stored certificate even after it has expired."""
    for key, value in json.loads((DATA / "etcd-keys-1.json").read_text()).items():
        fresh.api.Put(key=key.encode(), value=value.encode())
    v, port = new_vulcand("-acmeDirectory", f"https://127.0.0.1:{free_port()}/dir", etcd=fresh), free_port()
    assert until(lambda: v.get(headers={"Host": "a.test"}).headers["Location"]) == "https://b.test/"
    listen(v, port)
    assert issued(v, port, "a.test").serial_number == 0x87fbcaef3f732a9


def test_the_copy_of_etcd_is_served(new_vulcand: New, fresh: Server, tmp_path: pathlib.Path) -> None:
    shutil.copy(DATA / "etcd-copy-1", tmp_path / "etcd-copy")
    fresh.kill()
    v = new_vulcand("-stateDir", tmp_path, etcd=fresh)
    assert v.get(headers={"Host": "a.test"}).headers["Location"] == "https://b.test/"
