"""The auth method aws, on moto, and the clients that log in with it."""
import json
import subprocess

import hvac
import pytest

from harness.aws import ACCOUNT, WHO_AM_I, tags, variables_of
from harness.vault import b64

pytestmark = pytest.mark.slow

IAM, SERVER_ID = f"arn:aws:iam::{ACCOUNT}", "X-Vault-AWS-IAM-Server-ID"


def write(v, path, **fields):
    return v.client.must(v.client.write("auth/aws/" + path, **fields))


def log_in(v, fields, role=""):
    return v.client.write("auth/aws/login", fields, role=role, by="")


@pytest.fixture
def v(new_vault, aws):
    server = new_vault(env=aws.env).start().init_and_unseal()
    server.client.must(server.client.write("sys/auth/aws", type="aws"))
    write(server, "config/client", **aws.settings())
    write(server, "role/admin", bound_iam_principal_arn=f"{IAM}:user/admin", token_policies="a", token_ttl="1h")
    return server


def test_a_token_is_renewed_only_while_its_role_admits_it(v, aws):
    write(v, "config/identity", iam_alias="canonical_arn")
    auth = log_in(v, aws.login(aws.admin)).auth
    assert auth["policies"] == ["a", "default"] and auth["metadata"]["account_id"] == ACCOUNT
    assert v.client.read(f"identity/entity/id/{auth['entity_id']}").data["aliases"][0]["name"] == f"{IAM}:user/admin"
    assert v.client.write("auth/token/renew", token=auth["client_token"]).auth["lease_duration"] == 3600
    write(v, "role/admin", bound_iam_principal_arn=f"{IAM}:role/*")
    assert "does not belong" in v.client.write("auth/token/renew", token=auth["client_token"]).errors[0]


def test_the_settings_of_aliases_take_the_values_that_vault_takes(v, aws):
    write(v, "config/identity", ec2_alias="", ec2_metadata="")
    write(v, "config/identity", iam_metadata="inferred_hostname", ec2_alias="image_id", ec2_metadata="AMI_ID,region")
    for name in "iam_alias", "iam_metadata", "ec2_alias", "ec2_metadata":
        refused = v.client.write("auth/aws/config/identity", {name: "bad"})
        assert refused.status == 400 and name in refused.errors[0]
    write(v, "config/identity", ec2_metadata="default")
    assert v.client.read("auth/aws/config/identity").data["ec2_metadata"] == ["account_id", "auth_type"]
    assert log_in(v, aws.login(aws.admin)).auth["metadata"].keys() == {"role_id"}


def test_a_later_role_of_the_same_name_is_another(v, aws):
    arn = aws.role("web")
    write(v, "role/web", bound_iam_principal_arn=arn)
    aws.call("DeleteRolePolicy", RoleName="web", PolicyName="all")
    aws.call("DeleteRole", RoleName="web")
    fields = aws.login(aws.assume(aws.role("web")))
    write(v, "role/web", token_ttl="1h")
    assert log_in(v, fields).status == 400
    write(v, "role/web", bound_iam_principal_arn=arn)
    assert log_in(v, fields).status == 200


def test_wildcards_see_the_path_and_the_account(v, aws):
    fields = aws.login(aws.assume(aws.role("web", "/apps/")))
    for pattern, status in ((f"{IAM}:*", 200), (f"{IAM}:role/apps/*", 200), (f"{IAM}:role/web*", 400), (f"{IAM}:user/*", 400),
                            ("arn:aws:iam::111122223333:*", 400)):
        write(v, "role/web", bound_iam_principal_arn=pattern)
        assert log_in(v, fields).status == status, pattern


def test_another_account_is_not_looked_up_in_ours(v, aws):
    arn = "arn:aws:iam::111122223333:user/admin"
    assert "config/sts/111122223333" in v.client.write("auth/aws/role/other", bound_iam_principal_arn=arn).errors[0]
    write(v, "config/sts/111122223333", sts_role=aws.role("reader"), external_id="xx")
    aws.responses["GetUser"] = [(200, f"<GetUserResponse><UserId>THEIRS</UserId><Arn>{arn}</Arn></GetUserResponse>")]
    write(v, "role/other", bound_iam_principal_arn=arn)
    assert aws.sent("AssumeRole")[0]["ExternalId"] == "xx" and "X-Amz-Security-Token" in aws.headers
    assert log_in(v, aws.login(aws.admin), "other").status == 400


def test_only_a_plain_request_for_this_server_reaches_sts(v, aws):
    write(v, "config/client", iam_server_id_header_value="here")
    key, here = aws.admin, {SERVER_ID: "here"}
    good = aws.login(key, here, {"Accept": "application/json", "Content-Length": "999"})
    aws.calls.clear()
    for fields, said in [
            (aws.login(key), SERVER_ID), (aws.login(key, {SERVER_ID: "there"}), SERVER_ID), (aws.login(key, unsigned=here), SERVER_ID),
            (aws.login(key, here, {SERVER_ID.lower(): "here"}), "one printable"), (aws.login(key, here, {"A": "b\r\nc: d"}), "one printable"),
            (aws.login(key, here, {"A: b": "c"}), "invalid name"), (aws.login(key, here, {"X-Amz-Target": "a"}), "allowed_sts_header_values"),
            (aws.login(key, here, {"Authorization": "Basic a"}), "no signature"), (aws.login(key, here, {f"a{i}": "" for i in range(40)}), "at most"),
            (aws.login(key, here, body=WHO_AM_I + "&Action=GetSessionToken"), "iam_request_body"), (aws.login(key, here, path="/?a=b"), "a query"),
            ({**good, "iam_request_url": b64(f"http://127.0.0.1:{aws.moto_port}/")}, "neither"), ({**good, "iam_http_request_method": "GET"}, "POST"),
            ({**good, "iam_request_headers": "!"}, "not base64"), ({"pkcs7": "a"}, "not supported")]:
        assert said in v.client.must(log_in(v, fields), 400).errors[0] and not aws.calls
    assert log_in(v, good).status == 200 and aws.headers["Accept"] != "application/json"


def test_only_a_proper_response_of_sts_is_believed(v, aws):
    proper = aws.call("GetCallerIdentity", "sts")
    assert "SignatureDoesNotMatch" in log_in(v, aws.login({**aws.admin, "secret_key": "wrong"})).errors[0]
    for response, status in (((200, json.dumps(proper)), 502), ((302, proper), 400), ((503, proper), 502),
                             ((200, proper.replace(tags(proper, "Arn")[0], f"{IAM}:root")), 400), ((200, proper), 200)):
        aws.responses["GetCallerIdentity"] = [response] * 4
        assert log_in(v, aws.login(aws.admin), "admin").status == status


def test_a_role_with_a_bound_that_would_not_be_checked_is_refused(v):
    for fields in ({"auth_type": "ec2"}, {"bound_vpc_id": "a"}, {"inferred_entity_type": "ec2_instance"}, {"bound_iam_principal_arn": "*"},
                   {"bound_iam_principal_arn": ""}):
        assert v.client.write("auth/aws/role/admin", **fields).status == 400


def test_hvac_logs_in(v, aws):
    assert hvac.Client(v.url).auth.aws.iam_login(**aws.admin, header_value="any")["auth"]["policies"] == ["a", "default"]


def test_the_command_line_and_the_agent_log_in(v, aws, tmp_path):
    def run(*words, **env):
        return subprocess.run([v.binary, *words], env={**aws.env, "VAULT_ADDR": v.url, **env}, capture_output=True, text=True, check=False, timeout=60)

    def agent(config, **env):
        (tmp_path / "agent.hcl").write_text(f'auto_auth {{\nmethod "aws" {{ exit_on_err = true config {{ header_value = "here" {config} }} }}\n'
                                            f'sink "file" {{ config {{ path = "{tmp_path}/sink" }} }}\n}}')
        return run("agent", "-exit-after-auth", f"-config={tmp_path}/agent.hcl", **env)

    def name_of(token):
        return v.client.must(v.client.write("auth/token/lookup", token=token.strip())).data["display_name"]

    write(v, "config/client", iam_server_id_header_value="here", use_sts_region_from_client=True)
    write(v, "role/any", bound_iam_principal_arn=f"{IAM}:*")
    session, key = variables_of(aws.assume(aws.role("web"))), aws.admin
    login = ["login", "-method=aws", "-token-only", "header_value=here"]
    assert name_of(run(*login, "role=any", "region=auto", AWS_REGION="eu-west-1", **session).stdout).startswith("aws-web")
    assert "/eu-west-1/sts/" in aws.headers["Authorization"]
    assert name_of(run(*login, f"aws_access_key_id={key['access_key']}", f"aws_secret_access_key={key['secret_key']}").stdout) == "aws-admin"
    assert "found no credentials" in run(*login).stderr
    assert agent('type = "iam" role = "any"', **session).returncode == 0 and name_of((tmp_path / "sink").read_text()).startswith("aws-web")
    agent(f'type = "iam" region = "eu-west-2" access_key = "{key["access_key"]}" secret_key = "{key["secret_key"]}"')
    assert name_of((tmp_path / "sink").read_text()) == "aws-admin" and "/eu-west-2/sts/" in aws.headers["Authorization"]
    assert "expected iam" in agent('type = "ec2"').stderr
