resource "vault_auth_backend" "approle" {
  type        = "approle"
  path        = "machines"
  description = "Machines"
  tune {
    default_lease_ttl           = "1h"
    max_lease_ttl               = "24h"
    listing_visibility          = "unauth"
    token_type                  = "default-service"
    audit_non_hmac_request_keys = ["role_id"]
  }
}

resource "vault_approle_auth_backend_role" "web" {
  backend                 = vault_auth_backend.approle.path
  role_name               = "web"
  role_id                 = "web-role-id"
  secret_id_bound_cidrs   = ["127.0.0.0/8", "10.1.2.3/32"]
  secret_id_ttl           = 7200
  token_policies          = ["web", "base"]
  token_ttl               = 1800
  token_max_ttl           = 7200
  token_explicit_max_ttl  = 14400
  token_bound_cidrs       = ["127.0.0.0/8"]
  token_type              = "service"
  token_no_default_policy = false
}

resource "vault_approle_auth_backend_role" "defaults" {
  backend   = vault_auth_backend.approle.path
  role_name = "defaults"
}

resource "vault_approle_auth_backend_role_secret_id" "web" {
  backend   = vault_auth_backend.approle.path
  role_name = vault_approle_auth_backend_role.web.role_name
  cidr_list = ["127.0.0.0/24"]
  metadata  = jsonencode({ host = "web-1" })
  ttl       = 3600
}

resource "vault_approle_auth_backend_role_secret_id" "wrapped" {
  backend      = vault_auth_backend.approle.path
  role_name    = vault_approle_auth_backend_role.defaults.role_name
  wrapping_ttl = "1h"
}

data "vault_approle_auth_backend_role_id" "web" {
  backend   = vault_auth_backend.approle.path
  role_name = vault_approle_auth_backend_role.web.role_name
}

resource "vault_approle_auth_backend_login" "web" {
  backend   = vault_auth_backend.approle.path
  role_id   = data.vault_approle_auth_backend_role_id.web.role_id
  secret_id = vault_approle_auth_backend_role_secret_id.web.secret_id
}

resource "vault_auth_backend" "userpass" {
  type = "userpass"
}

resource "vault_generic_endpoint" "user" {
  path                 = "auth/${vault_auth_backend.userpass.path}/users/app"
  ignore_absent_fields = true
  data_json            = jsonencode({ password = "a password", token_policies = ["web"], token_ttl = 3600 })
}

resource "vault_auth_backend" "cert" {
  type = "cert"
}

resource "vault_cert_auth_backend_role" "web" {
  backend                      = vault_auth_backend.cert.path
  name                         = "web"
  display_name                 = "Web"
  certificate                  = file("ca.pem")
  allowed_common_names         = ["*.example.com"]
  allowed_dns_sans             = ["*.example.com"]
  allowed_email_sans           = ["*@example.com"]
  allowed_uri_sans             = ["spiffe://example.com/*"]
  allowed_organizational_units = ["Web"]
  required_extensions          = ["1.2.3.4:x"]
  token_policies               = ["web"]
  token_period                 = 3600
}

resource "vault_jwt_auth_backend" "ci" {
  path                   = "ci"
  description            = "Build jobs"
  bound_issuer           = "https://ci.example.com"
  default_role           = "deploy"
  jwt_supported_algs     = ["ES256"]
  jwt_validation_pubkeys = [trimspace(file("client.pub"))]
  tune {
    default_lease_ttl = "10m"
    max_lease_ttl     = "1h"
  }
}

resource "vault_jwt_auth_backend_role" "deploy" {
  backend           = vault_jwt_auth_backend.ci.path
  role_name         = "deploy"
  role_type         = "jwt"
  user_claim        = "sub"
  groups_claim      = "groups"
  bound_audiences   = ["vault"]
  bound_subject     = "job"
  bound_claims_type = "glob"
  bound_claims      = { project = "web/*,api/*", ref = "main" }
  claim_mappings    = { project = "project" }
  clock_skew_leeway = 30
  expiration_leeway = 60
  not_before_leeway = 60
  token_policies    = ["web"]
  token_ttl         = 600
  token_num_uses    = 20
}

# With the organization's id, neither server asks GitHub for it. The address is a closed port of this machine all the same.
resource "vault_github_auth_backend" "github" {
  organization    = "example"
  organization_id = 42
  base_url        = "http://127.0.0.1:1/"
  token_policies  = ["base"]
  token_ttl       = 3600
}

resource "vault_github_team" "web" {
  backend  = vault_github_auth_backend.github.id
  team     = "web"
  policies = ["web", "base"]
}

resource "vault_github_user" "bot" {
  backend  = vault_github_auth_backend.github.id
  user     = "bot"
  policies = ["base"]
}

resource "vault_token_auth_backend_role" "jobs" {
  role_name              = "jobs"
  allowed_policies       = ["web", "base"]
  allowed_policies_glob  = ["team-*"]
  disallowed_policies    = ["admin"]
  allowed_entity_aliases = ["job-*"]
  orphan                 = true
  path_suffix            = "first"
  token_period           = 86400
  token_explicit_max_ttl = 172800
  token_bound_cidrs      = ["127.0.0.0/8"]
}

resource "vault_token" "job" {
  role_name    = vault_token_auth_backend_role.jobs.role_name
  policies     = ["web"]
  display_name = "job"
  metadata     = { purpose = "deploy" }
  renewable    = true
  no_parent    = true
}

resource "vault_token" "plain" {
  policies         = ["base"]
  ttl              = "24h"
  explicit_max_ttl = "48h"
  num_uses         = 5
}

data "vault_auth_backend" "approle" {
  path = vault_auth_backend.approle.path
}

data "vault_auth_backends" "cert" {
  type = vault_auth_backend.cert.type
}
