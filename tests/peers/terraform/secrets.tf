resource "vault_mount" "kv1" {
  path                         = "kv1"
  type                         = "kv"
  description                  = "Settings"
  default_lease_ttl_seconds    = 3600
  max_lease_ttl_seconds        = 86400
  listing_visibility           = "unauth"
  audit_non_hmac_request_keys  = ["name"]
  audit_non_hmac_response_keys = ["name"]
  passthrough_request_headers  = ["X-Trace"]
  allowed_response_headers     = ["X-Trace"]
  local                        = true
  options                      = { version = "1" }
}

resource "vault_mount" "kv2" {
  path    = "teams/kv2"
  type    = "kv"
  options = { version = "2" }
}

resource "vault_mount" "kv2_by_type" {
  path = "kv2"
  type = "kv-v2"
}

resource "vault_kv_secret_backend_v2" "kv2" {
  mount                = vault_mount.kv2.path
  max_versions         = 5
  delete_version_after = 86400
}

resource "vault_kv_secret" "one" {
  path      = "${vault_mount.kv1.path}/app/one"
  data_json = jsonencode({ user = "app", port = 5432, nested = { list = [1, 2.5, true] } })
}

resource "vault_kv_secret_v2" "two" {
  mount               = vault_kv_secret_backend_v2.kv2.mount
  name                = "app/two"
  delete_all_versions = true
  data_json           = jsonencode({ user = "app", nested = { text = "<ü & \"x\">" } })
  custom_metadata {
    max_versions         = 3
    delete_version_after = 7200
    data                 = { owner = "web" }
  }
}

resource "vault_generic_secret" "three" {
  path      = "${vault_kv_secret_backend_v2.kv2.mount}/three"
  data_json = jsonencode({ a = "b" })
}

data "vault_kv_secret" "one" {
  path = vault_kv_secret.one.path
}

data "vault_kv_secret_v2" "two" {
  mount = vault_mount.kv2.path
  name  = vault_kv_secret_v2.two.name
}

data "vault_kv_secret_subkeys_v2" "two" {
  mount = vault_mount.kv2.path
  name  = vault_kv_secret_v2.two.name
}

data "vault_kv_secrets_list_v2" "app" {
  mount = vault_kv_secret_v2.two.mount
  name  = "app"
}

resource "vault_mount" "transit" {
  path = "transit"
  type = "transit"
}

resource "vault_transit_secret_cache_config" "transit" {
  backend = vault_mount.transit.path
  size    = 500
}

resource "vault_transit_secret_backend_key" "each" {
  for_each         = toset(["aes128-gcm96", "chacha20-poly1305", "ed25519", "ecdsa-p256", "rsa-2048"])
  backend          = vault_mount.transit.path
  name             = each.key
  type             = each.key
  deletion_allowed = true
}

resource "vault_transit_secret_backend_key" "convergent" {
  backend                = vault_mount.transit.path
  name                   = "convergent"
  derived                = true
  convergent_encryption  = true
  exportable             = true
  allow_plaintext_backup = true
  auto_rotate_period     = 86400
  deletion_allowed       = true
}

resource "vault_transit_secret_backend_key" "hmac" {
  backend          = vault_mount.transit.path
  name             = "hmac"
  type             = "hmac"
  key_size         = 64
  deletion_allowed = true
}

data "vault_transit_encrypt" "text" {
  backend   = vault_mount.transit.path
  key       = vault_transit_secret_backend_key.convergent.name
  context   = "tenant"
  plaintext = "hello"
}

data "vault_transit_decrypt" "text" {
  backend    = vault_mount.transit.path
  key        = vault_transit_secret_backend_key.convergent.name
  context    = "tenant"
  ciphertext = data.vault_transit_encrypt.text.ciphertext
}

data "vault_transit_sign" "text" {
  path  = vault_mount.transit.path
  name  = vault_transit_secret_backend_key.each["ed25519"].name
  input = base64encode("hello")
}

data "vault_transit_verify" "text" {
  path      = vault_mount.transit.path
  name      = vault_transit_secret_backend_key.each["ed25519"].name
  input     = base64encode("hello")
  signature = data.vault_transit_sign.text.signature
}

resource "vault_mount" "totp" {
  path = "totp"
  type = "totp"
}

resource "vault_generic_endpoint" "totp" {
  path                 = "${vault_mount.totp.path}/keys/app"
  ignore_absent_fields = true
  data_json            = jsonencode({ key = "JBSWY3DPEHPK3PXP", issuer = "Example", account_name = "app", digits = 8, period = 60 })
}

output "results" {
  sensitive = true
  value     = [data.vault_transit_decrypt.text.plaintext, data.vault_transit_verify.text.valid, data.vault_kv_secret_v2.two.data_json]
}
