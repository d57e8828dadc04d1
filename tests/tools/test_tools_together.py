"""Debian's nginx gets its settings from etcd through confd and its certificate from vault through consul-template, while both
servers are killed and started again. PEER_NGINX names it."""
import http.client
import os
import ssl
import subprocess

import pytest

from harness.ports import free_ports
from harness.ring import confd, needs, program, tool, until  # noqa: F401
from harness.vault import VaultServer

NGINX = os.environ.get("PEER_NGINX", "/usr/sbin/nginx")
pytestmark = [pytest.mark.skipif(not os.access(NGINX, os.X_OK), reason=f"no {NGINX}: ./dev test fetches one"), needs("confd"), needs("consul-template")]
SITE = """daemon off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
  server { listen 127.0.0.1:%d ssl; ssl_certificate %s; ssl_certificate_key %s; return 200 "{{getv "/app/greeting"}}"; } }"""
PEM = '{{ with pkiCert "pki/issue/web" "common_name=localhost" "ip_sans=127.0.0.1" "ttl=3s" }}{{ .Cert }}{{ .Key }}{{ end }}'
NO_CHECK_TIME = 0x200000  # OpenSSL's X509_V_FLAG_NO_CHECK_TIME: these certificates end while vault is away


@pytest.fixture
def vault():
    with VaultServer() as v:
        v.start().init_and_unseal().mount("pki", "pki")
        v.authority = v.client.write("pki/root/generate/internal", common_name="root", key_type="ec").data["certificate"]
        v.client.must(v.client.write("pki/roles/web", allow_localhost=True, key_type="ec"))
        yield v


@pytest.fixture
def visit(fresh, vault, confd, tool):
    """A function that gives the site's text and the serial number of its certificate; None while it does not answer."""
    port, pem, nginx = free_ports(1)[0], tool.path("pem"), [NGINX, "-e", "stderr", "-p", str(tool.dir)]
    reload = f"test ! -s {tool.dir}/nginx.pid || kill -HUP $(cat {tool.dir}/nginx.pid)"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=vault.authority)
    context.verify_flags |= NO_CHECK_TIME

    def get():
        c = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=20)
        try:
            c.request("GET", "/")
            serial = c.sock.getpeercert()["serialNumber"]
            return c.getresponse().read().decode(), serial
        except OSError:  # not up yet, or a worker that was just replaced
            return None
        finally:
            c.close()

    fresh.api.Put(key=b"/app/greeting", value=b"one")
    tool.env |= {"VAULT_ADDR": vault.url, "VAULT_TOKEN": vault.root_token}
    tool.once(*tool.template("pem", PEM))
    get.confd = confd("-node", fresh.url)
    conf = get.confd.add("nginx.conf", SITE % (port, pem, pem), check_cmd=" ".join(nginx) + " -t -c {{.src}}", reload_cmd=reload)
    get.confd.start("-watch")
    until(conf.exists)
    with subprocess.Popen([*nginx, "-c", conf]) as process:
        try:
            until(get)  # nginx reads certificate and key one after the other, and does not start with those of two renewals
            tool.start("-vault-retry-max-backoff", "500ms", *tool.template("pem", PEM, reload))
            yield get
        finally:
            process.terminate()


def test_nginx_follows_both_through_their_crashes(visit, fresh, vault, tool):
    def text_follows(text):
        fresh.api.Put(key=b"/app/greeting", value=text.encode())
        until(lambda: until(visit)[0] == text)

    def certificate_is_renewed():
        known = {serial.replace(":", "").replace("-", "").upper() for serial in vault.client.list("pki/certs").data["keys"]}
        until(lambda: int(until(visit)[1], 16) not in {int(serial, 16) for serial in known})

    assert until(visit)[0] == "one"
    text_follows("two")
    fresh.api.Put(key=b"/app/greeting", value=b'broken"')
    until(lambda: "Config check failed" in visit.confd.log)
    fresh.kill()
    certificate_is_renewed()
    vault.kill()
    until(lambda: "the last answer stays" in tool.read("log"))
    assert until(visit)[0] == "two"
    fresh.start()
    text_follows("three")
    vault.start().unseal()
    certificate_is_renewed()


@pytest.mark.slow
def test_the_demo_holds():
    done = subprocess.run([program("stead"), "demo", "tools"], capture_output=True, text=True, timeout=300)
    assert done.returncode == 0 and done.stdout.count("serial=") == 2, done.stdout + done.stderr
