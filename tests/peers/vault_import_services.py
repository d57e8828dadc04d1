"""Further parts as in vault_import_engines.py: the engines and methods that work with AWS, a directory, Kubernetes or MariaDB."""
from harness.aws import ACCOUNT, ALLOW_ALL, tags
from harness.kubernetes_server import ApiServer
from harness.slapd import BASE, PEOPLE, SERVICE, WRITABLE, Slapd, password_of
from harness.wait import until
from originals import START_TIMEOUT_S, original
from test_peer_vault_kubernetes import ROLES, account
from test_peer_vault_ldap import MAPPINGS, MOUNTS
from vault_import_engines import TOKENS, part

IAM = f"arn:aws:iam::{ACCOUNT}"


def keep_login(s, path, body):
    """A token from before the move has to be renewed, and a new login has to find its entity."""
    auth = s.client.must(s.client.write(path, body)).auth
    s.later("POST", "auth/token/renew", {"token": auth["client_token"]}, varies=("num_uses",))
    s.later("POST", path, body)

    @s.checks.append
    def has_its_entity(c):
        assert c.must(c.write(path, body)).auth["entity_id"] == auth["entity_id"]


def keep_lease(s, response, exists):
    """exists(data) tells whether the service still has the secret."""
    lease = s.client.must(response).json

    @s.checks.append
    def is_renewed_and_revoked(c):
        assert exists(lease["data"])
        if lease["renewable"]:
            assert c.must(c.write("sys/leases/renew", lease_id=lease["lease_id"], increment=1000)).json["lease_duration"] == 1000
        c.must(c.write("sys/leases/revoke", lease_id=lease["lease_id"], sync=True))
        until(lambda: not exists(lease["data"]))


@part
def aws_engine(s):
    aws = s.fixture("aws")
    role, policy = aws.role("deploy"), tags(aws.call("CreatePolicy", PolicyName="p", PolicyDocument=ALLOW_ALL), "Arn")[0]
    aws.call("CreateGroup", GroupName="g")
    aws.call("CreateUser", UserName="app")
    s.mount("aws")
    s.keep("aws/config/root", aws.settings(), region="us-east-1", max_retries=1)
    s.keep("aws/config/lease", lease="1h", lease_max="2h")
    s.keep("aws/roles/User", credential_type="iam_user", policy_document=ALLOW_ALL, policy_arns=policy, iam_groups="g", iam_tags=["a=b"],
           user_path="/x/", permissions_boundary_arn=policy)
    s.keep("aws/roles/role", credential_type="assumed_role", role_arns=role, session_tags={"a": "b"}, external_id="xx", default_sts_ttl="20m",
           max_sts_ttl="30m")
    s.keep("aws/roles/session", credential_type="session_token", mfa_serial_number=f"{IAM}:mfa/a")
    s.unsupported("aws/roles/old", policy=ALLOW_ALL)
    s.keep("aws/static-roles/app", username="app", rotation_period="5h")
    s.later("GET", "aws/static-creds/app", varies=("expiration",))
    due = s.read("aws/static-creds/app")["expiration"]
    keep_lease(s, s.client.read("aws/creds/User"), lambda _: aws.users() != ["app"])
    session = s.client.read("aws/sts/role").json["lease_id"]
    for path in "creds/User", "sts/role":
        s.later("GET", f"aws/{path}", varies=("access_key", "secret_key", "security_token", "session_token", "arn", "ttl"))

    @s.checks.append
    def rotates_on_time(c):
        assert c.read("aws/static-creds/app").data["expiration"][:19] == due[:19]

    @s.checks.append
    def the_end_of_a_session_deletes_no_user(c):
        aws.calls.clear()
        for step in "lookup", "revoke":
            c.must(c.write(f"sys/leases/{step}", lease_id=session, sync=True))
        assert not aws.calls


@part
def aws_method(s):
    aws = s.fixture("aws")
    ann, web = aws.user("Ann", "/staff/"), aws.assume(aws.role("web", "/apps/"))
    header = {"X-Vault-AWS-IAM-Server-ID": "here"}
    s.enable("aws")
    s.keep("auth/aws/config/client", aws.settings(), endpoint=aws.url, allowed_sts_header_values="X-Amz-A", iam_server_id_header_value="here")
    s.keep("auth/aws/config/sts/111122223333", sts_role=f"{IAM}:role/x", external_id="xx")
    s.keep("auth/aws/config/identity", iam_alias="role_id", iam_metadata="account_id,auth_type,canonical_arn", ec2_metadata=[])
    s.keep("auth/aws/role/ann", TOKENS, bound_iam_principal_arn=f"{IAM}:user/staff/Ann")
    s.keep("auth/aws/role/web", bound_iam_principal_arn=f"{IAM}:role/web", resolve_aws_unique_ids=False)
    s.keep("auth/aws/role/paths", bound_iam_principal_arn=[f"{IAM}:role/apps/*", f"{IAM}:user/staff/*"])
    s.unsupported("auth/aws/role/ec2", auth_type="ec2", bound_region="us-east-1")
    for role, key in ("ann", ann), ("web", web), ("paths", web), ("paths", ann):
        keep_login(s, "auth/aws/login", {"role": role, **aws.login(key, header)})
    # The role goes on refusing a later user of the same name.
    aws.call("CreateUser", UserName="bo")
    s.keep("auth/aws/role/bo", bound_iam_principal_arn=f"{IAM}:user/bo")
    aws.call("DeleteUser", UserName="bo")
    for role, login in ("bo", aws.login(aws.user("bo"), header)), ("ann", aws.login(web, header)), ("ann", aws.login(ann)):
        s.later("POST", "auth/aws/login", {"role": role, **login}, ok=False)


@part
def ldap_method(s):
    slapd = s.stack.enter_context(Slapd()).start()
    for mount, config in MOUNTS.items():
        s.write(f"sys/auth/{mount}", type="ldap")
        s.keep(f"auth/{mount}/config", slapd.config(certificate=slapd.pki.ca.read_text(), max_page_size=7, **config))
        for path, fields in MAPPINGS.items():
            s.keep(f"auth/{mount}/{path}", fields)
        for name in "ann", "Bo":
            keep_login(s, f"auth/{mount}/login/{name}", {"password": password_of(name)})
        s.later("POST", f"auth/{mount}/login/ann", {"password": "wrong"}, ok=False)
    s.enable("ldap")
    s.keep("auth/ldap/config", slapd.config(upndomain="example.com", enable_samaccountname_login=True, use_token_groups=True, insecure_tls=True,
                                            tls_max_version="tls13", request_timeout=5, connection_timeout=6, dereference_aliases="always"))


@part
def ldap_engine(s):
    slapd = s.stack.enter_context(Slapd(access=WRITABLE)).start()
    s.mount("ldap")
    s.enable("ldap")
    s.write("auth/ldap/config", slapd.config(groupdn=""))
    s.write("sys/auth/ldap/tune", user_lockout_config={"lockout_disable": True})

    def works(data):
        name = data.get("username") or data["service_account_name"]
        return s.server.client.write(f"auth/ldap/login/{name}", password=data["password"]).status == 200
    s.write("sys/policies/password/long", policy='length = 30\nrule "charset" { charset = "abcdefgh" }')
    s.keep("ldap/config", url=slapd.url, binddn=SERVICE, bindpass="service-secret", userdn=PEOPLE, userattr="uid", password_policy="long",
           starttls=True, certificate=slapd.pki.ca.read_text(), request_timeout=20)
    s.mount("openldap")
    s.keep("openldap/config", url=slapd.tls_url, binddn="vault", bindpass="x", upndomain="example.com", schema="ad", skip_static_role_import_rotation=True)
    s.write("ldap/rotate-root")
    s.write("auth/ldap/config", binddn=f"cn=rotated,{BASE}")
    s.keep("ldap/static-role/ann", username="ann", dn=f"uid=ann,{PEOPLE}", rotation_period="5h")
    s.write("ldap/rotate-role/ann")
    s.keep("ldap/static-role/twin", username="twin", rotation_period="5h", skip_import_rotation=True)
    s.later("GET", "ldap/static-cred/ann", varies=("ttl",))
    s.later("POST", "ldap/rotate-role/ann")
    dn = f"dn: uid={{{{.Username}}}},{PEOPLE}\n"
    s.keep("ldap/role/temp", creation_ldif=dn + "objectClass: inetOrgPerson\ncn: t\nsn: t\nuserPassword: {{.Password}}\n", default_ttl="1h", max_ttl="2h",
           deletion_ldif=dn + "changetype: delete\n", rollback_ldif=dn + "changetype: delete\n", username_template="t{{random 8 | lowercase}}")
    keep_lease(s, s.client.read("ldap/creds/temp"), works)
    s.later("GET", "ldap/creds/temp", varies=("username", "password", "distinguished_names"))
    s.keep("ldap/library/idle", service_account_names="lee", disable_check_in_enforcement=True)
    s.keep("ldap/library/pool", service_account_names="Bo,many", ttl="1h", max_ttl="2h")
    s.write("auth/ldap/users/jürgen", policies=s.server.policy("pool", 'path "ldap/library/pool/*" { capabilities = ["update"] }'))
    borrower = s.client.write("auth/ldap/login/jürgen", password=password_of("jürgen")).auth["client_token"]
    keep_lease(s, s.client.write("ldap/library/pool/check-out", by=borrower), works)
    lent = s.client.write("ldap/library/pool/check-out", by=borrower).data

    @s.checks.append
    def loans_and_periods_go_on(c):
        assert c.write("ldap/library/pool/check-in", service_account_names="many").status == 400 and works(lent)
        assert c.write("ldap/library/pool/check-in", by=borrower).data["check_ins"] == ["many"] and not works(lent)
        assert works(c.write("ldap/library/idle/check-out").data)
        assert all(4 * 3600 < c.read(f"ldap/static-cred/{name}").data["ttl"] <= 5 * 3600 for name in ("ann", "twin"))


@part
def kubernetes(s):
    kube = s.stack.enter_context(ApiServer(original("PEER_KUBE_APISERVER")))
    kube.etcd.start()
    kube.start(START_TIMEOUT_S)
    kube.call("POST", "/api/v1/namespaces", {"metadata": {"name": "shop", "labels": {"team": "shop"}}}, 201)
    admin, web = account(kube, "shop", "vault", "cluster-admin")(), account(kube, "shop", "web")
    link = dict(kubernetes_host=f"https://127.0.0.1:{kube.port}", kubernetes_ca_cert=kube.pki.ca.read_text(), disable_local_ca_jwt=True)
    s.enable("kubernetes")
    s.keep("auth/kubernetes/config", link, token_reviewer_jwt=admin)
    for role, fields in ROLES.items():
        s.keep(f"auth/kubernetes/role/{role}", fields)
        login = {"role": role, "jwt": web("vault")}
        until(lambda login=login: s.client.write("auth/kubernetes/login", login).status == 200)  # The API server learns of the binding later.
        keep_login(s, "auth/kubernetes/login", login)
    s.later("POST", "auth/kubernetes/login", {"role": "any", "jwt": admin}, ok=False)
    kubernetes_engine(s, kube, {**link, "service_account_jwt": admin})


def kubernetes_engine(s, kube, config):
    def exists(data):
        lists = ["/api/v1/serviceaccounts", *(f"/apis/rbac.authorization.k8s.io/v1/{c}role{b}s" for c in ("", "cluster") for b in ("", "binding"))]
        return any(item["metadata"]["name"] == data["service_account_name"] for path in lists for item in kube.call("GET", path)["items"])
    rules = 'rules:\n- apiGroups: [""]\n  resources: [pods]\n  verbs: [get]\n'
    s.mount("kubernetes")
    s.keep("kubernetes/config", config)
    s.keep("kubernetes/roles/own", allowed_kubernetes_namespaces="shop", service_account_name="web", token_default_ttl="1h", token_max_ttl="2h",
           token_default_audiences="a,b")
    s.keep("kubernetes/roles/bound", allowed_kubernetes_namespace_selector="matchLabels:\n  team: shop", kubernetes_role_name="view",
           kubernetes_role_type="ClusterRole", extra_labels={"a": "b"}, extra_annotations={"c": "d"}, name_template="n-{{random 8 | lowercase}}")
    for kind in "Role", "ClusterRole":
        s.keep(f"kubernetes/roles/{kind.lower()}", allowed_kubernetes_namespaces="*", generated_role_rules=rules, kubernetes_role_type=kind)
    for role in "own", "bound", "role", "clusterrole":
        path, body = f"kubernetes/creds/{role}", {"kubernetes_namespace": "shop", "cluster_role_binding": role == "clusterrole"}
        s.later("POST", path, body, varies=("service_account_name", "service_account_token"))
        if role == "own":
            s.later("POST", "sys/leases/revoke", {"lease_id": s.client.write(path, body).json["lease_id"], "sync": True})
        else:
            keep_lease(s, s.client.write(path, body), exists)


@part
def mysql(s):
    from harness.mariadb import CERTIFIED_NAME, CREATE, Mariadb  # Without its client library, this skips the test.
    maria = s.stack.enter_context(Mariadb()).start()
    maria.sql("CREATE USER own")
    s.mount("database")
    s.keep("database/config/m", maria.admin("admin", more="REQUIRE SSL"), tls_ca=maria.pki.ca.read_text(), tls_server_name=CERTIFIED_NAME)
    s.write("database/rotate-root/m")
    s.keep("database/roles/r", db_name="m", creation_statements=CREATE, default_ttl="1h")
    s.keep("database/static-roles/s", db_name="m", username="own", rotation_period="5h")
    keep_lease(s, s.client.read("database/creds/r"), lambda data: maria.works(data["username"], data["password"]))
    s.later("GET", "database/static-creds/s", varies=("ttl",))
    s.later("GET", "database/creds/r", varies=("username", "password"))
    s.later("POST", "database/rotate-role/s")
