"""AWS on loopback: moto, which checks signatures and rights, behind a proxy that records, refuses and stalls calls."""
import base64
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import os
import re
import subprocess
import threading
import time
import urllib.parse

import pytest

from harness.ports import free_ports
from harness.wait import until

START_TIMEOUT_S = 300  # moto imports for seconds, and the machine may be busy.
ACCOUNT = "123456789012"
ALLOW_ALL = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]})
TRUST_ALL = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "*"}}]})
FORM = {"Content-Type": "application/x-www-form-urlencoded; charset=utf-8"}
WHO_AM_I = "Action=GetCallerIdentity&Version=2011-06-15"


def tags(xml, name):
    return re.findall(f"<{name}>([^<]*)</", xml)


def key_in(xml):
    """Credentials, by the names that Vault gives them."""
    names = {"access_key": "AccessKeyId", "secret_key": "SecretAccessKey", "session_token": "SessionToken"}
    return {ours: tags(xml, theirs)[0] for ours, theirs in names.items() if tags(xml, theirs)}


def variables_of(key):
    return {"AWS_ACCESS_KEY_ID": key["access_key"], "AWS_SECRET_ACCESS_KEY": key["secret_key"], "AWS_SESSION_TOKEN": key.get("session_token") or ""}


def signed(key, service, headers, body, region="us-east-1"):
    """The headers of a POST to "/", with a signature."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {**headers, "X-Amz-Date": now, **({"X-Amz-Security-Token": key["session_token"]} if key.get("session_token") else {})}
    pairs = sorted((name.lower(), value) for name, value in headers.items())
    names, scope = ";".join(name for name, _ in pairs), f"{now[:8]}/{region}/{service}/aws4_request"
    request = "\n".join(["POST", "/", "", *map(":".join, pairs), "", names, hashlib.sha256(body.encode()).hexdigest()])
    mac = ("AWS4" + key["secret_key"]).encode()
    for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"):
        mac = hmac.digest(mac, part.encode(), "sha256")
    return {**headers, "Authorization": f"AWS4-HMAC-SHA256 Credential={key['access_key']}/{scope}, SignedHeaders={names}, Signature={mac.hex()}"}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        aws, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if len(body) < int(self.headers.get("Content-Length", 0)):
            return  # The client was stopped, and moto would wait for the rest.
        call = {"Action": self.headers.get("X-Amz-Target", self.path).split(".")[-1], **dict(urllib.parse.parse_qsl(body.decode()))}
        aws.calls.append(call)
        aws.headers = self.headers
        canned = aws.responses.get(call["Action"])
        status, text = canned.pop(0) if canned else aws.send(self.path, body, dict(self.headers), self.command)
        if call["Action"] == aws.stalls:
            aws.stalled.set()
            aws.released.wait()
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header("Content-Type", "text/xml" if text.startswith("<") else "application/x-amz-json-1.1")
            self.send_header("Content-Length", str(len(text.encode())))
            self.end_headers()
            self.wfile.write(text.encode())

    do_GET = do_PUT = do_POST

    def log_message(self, *_):
        pass


class Aws(http.server.ThreadingHTTPServer):
    """responses[action or path] is a list of (status, text) that come before moto's. The action `stalls` is done, but gets no response."""
    daemon_threads, request_queue_size = True, 128

    def __init__(self, moto_port):
        super().__init__(("127.0.0.1", 0), Handler)
        self.moto_port, self.host = moto_port, f"127.0.0.1:{self.server_port}"
        self.url, self.lock = f"http://{self.host}", threading.Lock()
        self.calls, self.responses, self.stalls, self.headers = [], {}, None, {}
        self.stalled, self.released = threading.Event(), threading.Event()
        self.env = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_ENDPOINT_URL": self.url, "AWS_REGION": "us-east-1", "HOME": "/nonexistent"}
        self.admin = {"access_key": "none", "secret_key": "none"}
        self.send("/moto-api/reset", "", {})
        self.send("/moto-api/reset-auth", "3", {"Content-Type": "text/plain"})  # So many calls are not checked.
        self.admin = self.user("admin")
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.release()
        self.shutdown()
        self.server_close()

    def release(self):
        self.stalls = None
        self.released.set()

    def refuse(self, action, code="AccessDenied", status=403, times=1):
        self.responses[action] = [(status, f"<ErrorResponse><Error><Code>{code}</Code><Message>no</Message></Error></ErrorResponse>")] * times

    def sent(self, action):
        return [call for call in self.calls if call["Action"] == action]

    def send(self, path, body, headers, method="POST"):
        with self.lock, contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.moto_port)) as c:
            c.request(method, path, body, headers)
            response = c.getresponse()
            return response.status, response.read().decode()

    def post(self, service, body, headers, key=None):
        return self.send("/", body, signed(key or self.admin, service, {"Host": self.host, **headers}, body))

    def call(self, action, service="iam", **parameters):
        status, text = self.post(service, urllib.parse.urlencode({"Action": action, **parameters}), FORM)
        assert status == 200, text
        return text

    def kms(self, action, **body):
        status, text = self.post("kms", json.dumps(body), {"X-Amz-Target": f"TrentService.{action}", "Content-Type": "application/x-amz-json-1.1"})
        assert status == 200, text
        return json.loads(text or "{}")

    def kms_key(self):
        return self.kms("CreateKey")["KeyMetadata"]["Arn"]

    def user(self, name, path="/"):
        """The key of a new user who may do everything."""
        self.call("CreateUser", UserName=name, Path=path)
        self.call("PutUserPolicy", UserName=name, PolicyName="all", PolicyDocument=ALLOW_ALL)
        return key_in(self.call("CreateAccessKey", UserName=name))

    def role(self, name, path="/"):
        """The ARN of a new role that may do everything."""
        made = self.call("CreateRole", RoleName=name, Path=path, AssumeRolePolicyDocument=TRUST_ALL)
        self.call("PutRolePolicy", RoleName=name, PolicyName="all", PolicyDocument=ALLOW_ALL)
        return tags(made, "Arn")[0]

    def assume(self, arn):
        return key_in(self.call("AssumeRole", "sts", RoleArn=arn, RoleSessionName="session"))

    def users(self):
        return sorted(set(tags(self.call("ListUsers"), "UserName")) - {"admin"})

    def who(self, key):
        """The ARN that the key belongs to, or None if it is not valid."""
        status, text = self.post("sts", WHO_AM_I, FORM, key)
        return tags(text, "Arn")[0] if status == 200 else None

    def settings(self, key=None):
        """For the engine's config/root and the auth method's config/client."""
        return {**(key or self.admin), "iam_endpoint": self.url, "sts_endpoint": self.url, "sts_region": "us-east-1"}

    def login(self, key, headers=None, unsigned=None, body=WHO_AM_I, path="/", region="us-east-1"):
        """The fields of a login to the auth method."""
        sent = {**signed(key, "sts", {"Host": self.host, **FORM, **(headers or {})}, body, region), **(unsigned or {})}
        parts = {"url": self.url + path, "body": body, "headers": json.dumps({name: [value] for name, value in sent.items()})}
        return {"iam_http_request_method": "POST", **{f"iam_request_{name}": base64.b64encode(v.encode()).decode() for name, v in parts.items()}}


@contextlib.contextmanager
def moto_server():
    """Yields its port."""
    program = os.environ.get("PEER_MOTO") or pytest.skip("PEER_MOTO does not name the moto_server of PyPI's moto[server]")
    (port,) = free_ports(1)

    def listens():
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as c:
            return c.connect() is None

    with subprocess.Popen([program, "-H", "127.0.0.1", "-p", str(port)], env={"AWS_EC2_METADATA_DISABLED": "true"},
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            until(listens, START_TIMEOUT_S, pause=0.1)
            yield port
        finally:
            process.kill()
