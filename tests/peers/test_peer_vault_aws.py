"""The aws engine and auth method beside HashiCorp's: the same requests, with moto behind both."""
import json
import re
import subprocess

import pytest

from harness.aws import ACCOUNT, ALLOW_ALL, Aws, tags, variables_of
from harness.transit_seal import wait_unsealed
from harness.vault import VaultServer
from originals import OriginalVault

pytestmark = pytest.mark.slow

IAM = f"arn:aws:iam::{ACCOUNT}"
RANDOM = [(r"A[KSIR][IDO]A\w{16,}", "ID"), (r"\d{10}-\w+", "UNIQUE"), (r"127.0.0.1:\d+", "HOST"), (r'"[a-z0-9]{20}"', '"ID"'),
          (r'"(secret_key|se\w+_token|role_id|canonical_id|client_user_id|id|expiration)": "[^"]+"', r'"\1": "RANDOM"')]


def engine(aws):
    """Yields the method, path and body of each request."""
    role, policy = aws.role("deploy"), tags(aws.call("CreatePolicy", PolicyName="p", PolicyDocument=ALLOW_ALL), "Arn")[0]
    aws.call("CreateGroup", GroupName="g")
    aws.call("PutGroupPolicy", GroupName="g", PolicyName="p", PolicyDocument=ALLOW_ALL)
    aws.call("AttachGroupPolicy", GroupName="g", PolicyArn=policy)
    aws.user("app")
    yield "POST", "sys/mounts/aws", {"type": "aws"}
    user, assumed = {"credential_type": "iam_user"}, {"credential_type": "assumed_role", "role_arns": role}
    for path, body in [
            ("config/root", aws.settings(aws.user("vault"))), ("config/root", {"max_retries": 1}),
            ("config/lease", {"lease": "1h"}), ("config/lease", {"lease": "1h", "lease_max": "2h"}),
            ("roles/user", {**user, "policy_document": ALLOW_ALL, "policy_arns": policy, "iam_groups": "g", "iam_tags": ["a=b"], "user_path": "/x/"}),
            ("roles/user", {"permissions_boundary_arn": policy}),
            ("roles/role", {**assumed, "session_tags": {"a": "b"}, "external_id": "xx", "default_sts_ttl": "20m", "max_sts_ttl": "30m"}),
            ("roles/two", {**assumed, "role_arns": [role, role + "2"], "iam_groups": "g", "policy_document": ALLOW_ALL}),
            ("roles/federated", {"credential_type": "federation_token", "policy_document": ALLOW_ALL}),
            ("roles/empty", {"credential_type": "federation_token"}), ("roles/session", {"credential_type": "session_token"}),
            *(("roles/bad", body) for body in (
                {}, {"credential_type": "x"}, {**user, "role_arns": role}, {**user, "default_sts_ttl": 900}, {**user, "user_path": "x"},
                {**user, "policy_document": "{"}, {**user, "external_id": "xx"}, {**user, "permissions_boundary_arn": role}, {**assumed, "user_path": "/"},
                {**assumed, "default_sts_ttl": 1000, "max_sts_ttl": 900}, {"credential_type": "session_token", "policy_arns": policy})),
            ("static-roles/app", {"username": "app", "rotation_period": "1h"}), ("static-roles/app", {"rotation_period": "2h"})]:
        yield "POST", "aws/" + path, body
        yield "GET", "aws/" + path, None
    for path in ("creds/user", "sts/role", "creds/two", "sts/federated", "sts/empty", "creds/session", "creds/none", "static-creds/app"):
        yield "GET", "aws/" + path, None
    for body in ({"role_arn": role, "ttl": "15m", "role_session_name": "a b"}, {"role_arn": role + "3"}):
        yield "POST", "aws/sts/two", body
    yield "POST", "aws/sts/role", {"ttl": "1h"}
    yield "LIST", "aws/roles", None
    yield "LIST", "aws/static-roles", None
    yield "DELETE", "aws/static-roles/app", None
    yield "POST", "sys/leases/revoke-prefix/aws/creds/user", {}
    yield "POST", "aws/config/rotate-root", {}


def method(aws):
    ann, web = aws.user("Ann", "/staff/"), aws.assume(aws.role("web", "/apps/"))
    yield "POST", "sys/auth/aws", {"type": "aws"}
    yield "GET", "auth/aws/config/identity", None
    # Roles are written with the old names policies and ttl, which all our methods show even if the new ones were written.
    for path, body in [
            ("config/client", {**aws.settings(), "endpoint": aws.url, "allowed_sts_header_values": "X-Amz-A"}), ("config/sts/111122223333", {"sts_role": f"{IAM}:role/x"}),
            ("role/ann", {"bound_iam_principal_arn": f"{IAM}:user/staff/Ann", "policies": "a", "ttl": "1h"}),
            ("role/web", {"auth_type": "iam", "bound_iam_principal_arn": f"{IAM}:role/web", "resolve_aws_unique_ids": False}),
            ("role/apps", {"bound_iam_principal_arn": f"{IAM}:role/apps/*"}), ("role/all", {"bound_iam_principal_arn": f"{IAM}:*"}),
            ("role/ann", {"resolve_aws_unique_ids": False}), ("role/bad", {}), ("role/bad", {"bound_iam_principal_arn": f"{IAM}:user/none"}),
            ("role/bad", {"bound_iam_principal_arn": f"{IAM}:*", "bound_region": "us-east-1"})]:
        yield "POST", "auth/aws/" + path, body
        yield "GET", "auth/aws/" + path, None
    for path in ("role", "roles", "config/sts"):
        yield "LIST", "auth/aws/" + path, None
    for role in ("", "ann", "web", "apps", "all", "none"):
        for key in (ann, web):
            yield "POST", "auth/aws/login", {"role": role, **aws.login(key)}
    yield "POST", "auth/aws/login", aws.login({**ann, "secret_key": "wrong"})
    yield "POST", "auth/aws/config/client", {"iam_server_id_header_value": "here"}
    yield "POST", "auth/aws/config/identity", {"iam_alias": "full_arn", "ec2_metadata": None, "iam_metadata": "account_id,canonical_arn,client_arn,client_user_id"}
    yield "GET", "auth/aws/config/identity", None
    for headers in ({}, {"X-Vault-AWS-IAM-Server-ID": "there"}, {"X-Vault-AWS-IAM-Server-ID": "here"}):
        yield "POST", "auth/aws/login", aws.login(web, headers)


def outcome(response, calls):
    """What a client and AWS see, without random values, the wording of errors, and calls that only read."""
    body = response.json or {}
    data, auth = body.get("data") or {}, body.get("auth") or {}
    seen = {"status": response.status, "minutes": round(body.get("lease_duration", 0) / 60), "renewable": body.get("renewable", False),
            **data, "ttl": round(data.get("ttl", 0) / 60), **{name: auth[name] for name in ("policies", "metadata", "lease_duration") if auth},
            "calls": sorted((c for c in calls if not re.match("List|Get(User|Role|Caller|Group)", c["Action"])), key=lambda c: c["Action"])}
    for call in seen["calls"]:
        if "Policy" in call:
            call["Policy"] = json.loads(call["Policy"])
    text = json.dumps(seen)
    for pattern, word in RANDOM:
        text = re.sub(pattern, word, text)
    return json.loads(text)


def outcomes(server, moto, requests):
    with server, Aws(moto) as aws:
        server.env.update({**aws.env, **variables_of(aws.admin), "HOME": str(server.dir)})
        client = server.start().init_and_unseal().client
        for request in requests(aws):
            aws.calls.clear()
            yield request[:2], outcome(client.call(*request), aws.calls)


@pytest.mark.parametrize("requests", [engine, method])
def test_clients_and_aws_see_the_same(moto, requests):
    theirs = list(outcomes(OriginalVault(), moto, requests))
    differences = [(number, request, name, a.get(name, "absent"), b.get(name, "absent"))
                   for number, ((request, a), (_, b)) in enumerate(zip(theirs, list(outcomes(VaultServer(), moto, requests)), strict=True))
                   for name in sorted({*a, *b}) if a.get(name, "absent") != b.get(name, "absent")]
    assert not differences, "\n".join(map(str, differences))


def test_each_command_line_logs_in_to_the_other_server(aws):
    with OriginalVault() as theirs, VaultServer() as ours:
        for server, other in ((theirs, ours), (ours, theirs)):
            server.env.update({**aws.env, **variables_of(aws.admin), "HOME": str(server.dir)})
            c = server.start().init_and_unseal().client
            c.must(c.write("sys/auth/aws", type="aws"))
            c.must(c.write("auth/aws/config/client", aws.settings(), iam_server_id_header_value="here"))
            c.must(c.write("auth/aws/role/admin", bound_iam_principal_arn=f"{IAM}:user/admin"))
            done = subprocess.run([other.binary, "login", f"-address={server.url}", "-method=aws", "-token-only", "header_value=here"],
                                  env=theirs.env, capture_output=True, text=True, check=False)
            assert c.read("auth/token/lookup-self", by=done.stdout.strip()).status == 200, done.stderr


def test_one_seal_block_serves_both(aws):
    lines = "".join(f'{name} = "{value}"\n' for name, value in {"kms_key_id": aws.kms_key(), "endpoint": aws.url, **aws.admin}.items())
    for kind in (OriginalVault, VaultServer):
        with kind() as server:
            server.env.update({**aws.env, "HOME": str(server.dir)})
            server.settings += f'seal "awskms" {{\nregion = "us-east-1"\n{lines}}}\n'
            assert len(server.start().client.write("sys/init", recovery_shares=3, recovery_threshold=2).json["recovery_keys"]) == 3
            status = wait_unsealed(wait_unsealed(server).restart()).client.read("sys/seal-status").json
            assert status.items() >= {"type": "awskms", "recovery_seal": True, "t": 2, "n": 3}.items()
