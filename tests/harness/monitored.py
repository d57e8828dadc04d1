"""The queries of dist/monitoring, and the programs that they are about.

JOBS has a context manager for each job of Prometheus. It starts the program with all that its optional metrics need, and gives a
function that makes the program do some work and returns its page of metrics."""
import base64
import contextlib
import json
import re

import grpc
import pytest

from harness.api import ROOT
from harness.cri import Cri
from harness.fleet import found
from harness.lan import Lan, lacks
from harness.machines import Machines
from harness.packaged import blocks
from harness.pki import Pki
from harness.ports import free_port
from harness.rkt import Rkt, why_no_pods
from harness.server import Server
from harness.skydns import D, Keys, Skydns
from harness.transit_seal import seal_block, serve_keys, wait_unsealed
from harness.vault import VaultServer
from harness.vault_raft import RaftCluster
from harness.vulcand import Vulcand, fetch
from harness.wait import until

ALERTS = ROOT / "dist/monitoring/alerts.yml"
GUIDE = ROOT / "docs/guides/monitoring.md"
DASHBOARD = ROOT / "dist/monitoring/dashboard.json"


def alerts():
    """The query of each alert, by its name."""
    found = re.findall(r"- alert: (\w+)\n +expr: >?(.*?)\n +(?:for|labels):", ALERTS.read_text(), re.S)
    assert len(found) == ALERTS.read_text().count("expr:")
    return dict(found)


def dashboard_queries():
    return [target["expr"] for panel in json.loads(DASHBOARD.read_text())["panels"] for target in panel.get("targets", [])]


def page(port, path="/metrics"):
    response = fetch(port, path=path)
    assert response.status == 200, response
    return response.body.decode()


@contextlib.contextmanager
def etcd(_):
    with Server() as server:
        server.args = ["--auto-tls", f"--listen-client-urls={server.url},https://127.0.0.1:{free_port()}"]

        def scrape():
            server.api.Put(key=b"k", value=b"v")
            return page(server.port)
        server.start().api.RoleAdd(name="stead-quota:prefix:1000000:app/")
        until(lambda: "stead_quota_used_bytes" in page(server.port))
        yield scrape


@contextlib.contextmanager
def vault(folder):
    cert, key = Pki(folder).issue("vault", "vault")
    tls = f'''listener "tcp" {{
        address = "127.0.0.1:{free_port()}"
        cluster_address = "127.0.0.1:{free_port()}"
        tls_cert_file = "{cert}"
        tls_key_file = "{key}"
    }}
    '''
    with VaultServer() as service, RaftCluster() as cluster:
        serve_keys(service.start().init_and_unseal(), "key")
        node = cluster.new(settings=tls + seal_block(service, "key"), listener="telemetry { unauthenticated_metrics_access = true }").start()
        node.root_token = node.put("sys/init", recovery_shares=1, recovery_threshold=1).json["root_token"]
        wait_unsealed(node)
        node.put("sys/mounts/terraform", type="terraform-state")
        node.put("terraform/config", quota_bytes=1000)

        def scrape():
            node.put("cubbyhole/k", a="b")
            return page(node.port, "/v1/sys/metrics?format=prometheus")
        yield scrape


@contextlib.contextmanager
def skydns(folder):
    with Server() as store, contextlib.ExitStack() as stack:
        port = free_port()
        server = Skydns(folder, *Keys(store.start(), v3=True).flags, "-metrics-addr", f"127.0.0.1:{port}")
        stack.callback(server.stop)
        server.wait_log("ready")

        def scrape():
            server.dig("none" + D)
            return page(port)
        yield scrape


@contextlib.contextmanager
def vulcand(folder):
    cert, key = (base64.b64encode(path.read_bytes()).decode() for path in Pki(folder).issue("web", "web.test"))
    with Vulcand() as server:
        server.start().route("web", 'Path("/")', f"http://127.0.0.1:{free_port()}")
        server.put("hosts", Name="web.test", Settings={"KeyPair": {"Cert": cert, "Key": key}})
        server.put("hosts", Name="acme.test", Settings={"AutoCert": {"DirectoryURL": f"https://127.0.0.1:{free_port()}/"}})

        def scrape():
            assert server.get().status == 502
            return until(lambda: "frontend_requests" in (text := page(server.api_port)) and text)
        yield scrape


@contextlib.contextmanager
def flannel(_):
    if lacks("vxlan"):
        pytest.skip(lacks("vxlan"))
    with Lan() as lan:
        lan.configure("vxlan")
        host = lan.host().start("--healthz-port=8080")
        yield lambda: host.get("/metrics")


@contextlib.contextmanager
def rkt_cri(_):
    if why_no_pods():
        pytest.skip(why_no_pods())
    with Rkt() as rkt, Cri(rkt, "--metrics-address=127.0.0.1:0") as cri:
        port = int(re.search(r"for metrics.*port\W+(\d+)", cri.log)[1])

        def scrape():
            with pytest.raises(grpc.RpcError):
                cri.StartContainer(id="f" * 64)
            return page(port)
        yield scrape


def issue_scraper(made, server):
    """Types the guide's commands on the server, and gives the options with which curl shows the certificate."""
    server.sh(f"mkdir -p /etc/prometheus; groupadd -f prometheus; export VAULT_TOKEN={made.root_token}\n" + blocks(GUIDE, "sh")[0])
    return "--cacert /etc/prometheus/stead-ca.pem --cert /etc/prometheus/stead-metrics.pem"


@contextlib.contextmanager
def fleet(_):
    with Machines() as machines:
        made, server = found(machines, servers="a", workers="", options=["--services=vulcand"])
        server.sh("stead config set floating-address 10.0.0.100")
        server.until("ip address | grep 10.0.0.100")
        server.sh("""echo '{"time_s":'$(date +%s)',"file":"/x","size":1}' >/var/lib/stead-fleet/backup.json""")
        options = issue_scraper(made, server)
        yield lambda: server.sh(f"curl -sSf {options} https://{server.address}:2390/metrics{{,/vip}}") + "\n"


JOBS = {"fleet": fleet, "etcd": etcd, "vault": vault, "skydns": skydns, "vulcand": vulcand, "flannel": flannel, "rkt-cri": rkt_cri}
