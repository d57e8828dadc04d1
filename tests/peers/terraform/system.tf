data "vault_policy_document" "web" {
  rule {
    description         = "The application's secrets"
    path                = "kv/data/web/*"
    capabilities        = ["create", "read", "update", "patch", "list"]
    required_parameters = ["data"]
    min_wrapping_ttl    = "1m"
    max_wrapping_ttl    = "1h"
    allowed_parameter {
      key   = "*"
      value = []
    }
    denied_parameter {
      key   = "options"
      value = ["x"]
    }
  }
}

resource "vault_policy" "web" {
  name   = "web"
  policy = data.vault_policy_document.web.hcl
}

resource "vault_audit" "file" {
  type        = "file"
  path        = "main"
  description = "The audit log"
  options     = { file_path = "discard", hmac_accessor = "false" }
}

resource "vault_audit_request_header" "trace" {
  name = "X-Trace"
  hmac = true
}

resource "vault_quota_rate_limit" "userpass" {
  name           = "userpass"
  path           = "auth/${vault_auth_backend.userpass.path}/"
  rate           = 500.5
  interval       = 2
  block_interval = 30
}

resource "vault_quota_config" "all" {
  enable_rate_limit_audit_logging    = true
  enable_rate_limit_response_headers = true
  rate_limit_exempt_paths            = ["sys/health"]
}

resource "vault_sys_config_cors" "all" {
  allowed_origins = ["https://app.example.com"]
  allowed_headers = ["X-Trace"]
}

resource "vault_auth_backend" "userpass" {
  type = "userpass"
}

resource "vault_identity_entity" "app" {
  name     = "app"
  policies = ["web", "base"]
  metadata = { team = "web" }
}

resource "vault_identity_entity" "job" {
  name              = "job"
  disabled          = true
  external_policies = true
}

resource "vault_identity_entity_policies" "job" {
  entity_id = vault_identity_entity.job.id
  policies  = ["base"]
  exclusive = false
}

resource "vault_identity_entity_alias" "app" {
  name            = "app"
  mount_accessor  = vault_auth_backend.userpass.accessor
  canonical_id    = vault_identity_entity.app.id
  custom_metadata = { source = "terraform" }
}

resource "vault_identity_group" "web" {
  name              = "web"
  policies          = ["web"]
  metadata          = { floor = "2" }
  member_entity_ids = [vault_identity_entity.app.id]
}

resource "vault_identity_group" "all" {
  name                       = "all"
  external_policies          = true
  external_member_entity_ids = true
  external_member_group_ids  = true
}

resource "vault_identity_group_policies" "all" {
  group_id = vault_identity_group.all.id
  policies = ["base"]
}

resource "vault_identity_group_member_entity_ids" "all" {
  group_id          = vault_identity_group.all.id
  member_entity_ids = [vault_identity_entity.job.id]
  exclusive         = false
}

resource "vault_identity_group_member_group_ids" "all" {
  group_id         = vault_identity_group.all.id
  member_group_ids = [vault_identity_group.web.id]
}

resource "vault_identity_group" "outside" {
  name     = "outside"
  type     = "external"
  policies = ["base"]
}

resource "vault_identity_group_alias" "outside" {
  name           = "outside"
  mount_accessor = vault_auth_backend.userpass.accessor
  canonical_id   = vault_identity_group.outside.id
}

resource "vault_identity_mfa_totp" "phone" {
  issuer                  = "Example"
  algorithm               = "SHA256"
  digits                  = 8
  period                  = 60
  key_size                = 32
  max_validation_attempts = 3
}

resource "vault_identity_mfa_login_enforcement" "people" {
  name                  = "people"
  mfa_method_ids        = [vault_identity_mfa_totp.phone.method_id]
  auth_method_accessors = [vault_auth_backend.userpass.accessor]
  identity_group_ids    = [vault_identity_group.web.id]
}

data "vault_identity_entity" "app" {
  alias_name           = vault_identity_entity_alias.app.name
  alias_mount_accessor = vault_auth_backend.userpass.accessor
}

data "vault_identity_group" "web" {
  group_id = vault_identity_group.web.id
}
