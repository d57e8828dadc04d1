resource "vault_identity_oidc" "issuer" {
  issuer = "https://vault.example.com"
}

resource "vault_identity_oidc_key" "apps" {
  name             = "apps"
  algorithm        = "ES256"
  rotation_period  = 3600
  verification_ttl = 7200
}

resource "vault_identity_oidc_role" "billing" {
  name     = "billing"
  key      = vault_identity_oidc_key.apps.name
  ttl      = 600
  template = "{\"name\": {{identity.entity.name}} }"
}

resource "vault_identity_oidc_key_allowed_client_id" "billing" {
  key_name          = vault_identity_oidc_key.apps.name
  allowed_client_id = vault_identity_oidc_role.billing.client_id
}

resource "vault_identity_group" "staff" {
  name = "staff"
}

resource "vault_identity_oidc_assignment" "staff" {
  name      = "staff"
  group_ids = [vault_identity_group.staff.id]
}

resource "vault_identity_oidc_scope" "groups" {
  name        = "groups"
  template    = "{\"groups\": {{identity.entity.groups.names}} }"
  description = "The names of the groups"
}

resource "vault_identity_oidc_client" "wiki" {
  name             = "wiki"
  key              = vault_identity_oidc_key.apps.name
  redirect_uris    = ["https://wiki.example.com/callback", "http://127.0.0.1/callback"]
  assignments      = [vault_identity_oidc_assignment.staff.name]
  id_token_ttl     = 600
  access_token_ttl = 900
}

resource "vault_identity_oidc_provider" "company" {
  name               = "company"
  issuer_host        = "vault.example.com"
  allowed_client_ids = [vault_identity_oidc_client.wiki.client_id]
  scopes_supported   = [vault_identity_oidc_scope.groups.name]
}

data "vault_identity_oidc_client_creds" "wiki" {
  name = vault_identity_oidc_client.wiki.name
}

data "vault_identity_oidc_openid_config" "company" {
  name = vault_identity_oidc_provider.company.name
}

data "vault_identity_oidc_public_keys" "company" {
  name = vault_identity_oidc_provider.company.name
}
