resource "vault_mount" "root" {
  path                  = "root"
  type                  = "pki"
  max_lease_ttl_seconds = 315360000
}

resource "vault_mount" "sub" {
  path                  = "sub"
  type                  = "pki"
  max_lease_ttl_seconds = 157680000
}

resource "vault_pki_secret_backend_key" "root" {
  backend  = vault_mount.root.path
  type     = "internal"
  key_name = "root-key"
  key_type = "ec"
  key_bits = 384
}

resource "vault_pki_secret_backend_config_cluster" "root" {
  backend  = vault_mount.root.path
  path     = "https://vault.example.com/v1/root"
  aia_path = "http://vault.example.com/v1/root"
}

resource "vault_pki_secret_backend_config_urls" "root" {
  backend                 = vault_pki_secret_backend_config_cluster.root.backend
  enable_templating       = true
  issuing_certificates    = ["{{cluster_aia_path}}/issuer/{{issuer_id}}/der"]
  crl_distribution_points = ["{{cluster_aia_path}}/issuer/{{issuer_id}}/crl/der"]
  ocsp_servers            = ["{{cluster_path}}/ocsp"]
}

resource "vault_pki_secret_backend_root_cert" "root" {
  backend              = vault_pki_secret_backend_config_urls.root.backend
  type                 = "existing"
  key_ref              = vault_pki_secret_backend_key.root.key_id
  issuer_name          = "root-1"
  common_name          = "Example Root"
  ttl                  = "87600h"
  not_before_duration  = "1h"
  max_path_length      = 2
  organization         = "Example"
  ou                   = "Operations"
  country              = "NL"
  locality             = "Utrecht"
  province             = "Utrecht"
  street_address       = "Main Street 1"
  postal_code          = "3511"
  key_usage            = ["DigitalSignature"]
  exclude_cn_from_sans = true
  excluded_dns_domains = ["bank.example.com"]
}

resource "vault_pki_secret_backend_issuer" "root" {
  backend                        = vault_mount.root.path
  issuer_ref                     = vault_pki_secret_backend_root_cert.root.issuer_id
  issuer_name                    = "root-1"
  leaf_not_after_behavior        = "truncate"
  usage                          = "crl-signing,issuing-certificates,ocsp-signing,read-only"
  revocation_signature_algorithm = "ECDSAWithSHA384"
  issuing_certificates           = ["http://vault.example.com/root.der"]
  crl_distribution_points        = ["http://vault.example.com/root.crl"]
  ocsp_servers                   = ["http://vault.example.com/ocsp"]
}

resource "vault_pki_secret_backend_config_issuers" "root" {
  backend                       = vault_mount.root.path
  default                       = vault_pki_secret_backend_issuer.root.issuer_id
  default_follows_latest_issuer = true
}

resource "vault_pki_secret_backend_crl_config" "root" {
  backend                   = vault_mount.root.path
  expiry                    = "48h"
  ocsp_expiry               = "6h"
  auto_rebuild              = true
  auto_rebuild_grace_period = "8h"
  enable_delta              = true
  delta_rebuild_interval    = "30m"
  max_crl_entries           = 5000
}

resource "vault_pki_secret_backend_config_auto_tidy" "root" {
  backend                               = vault_mount.root.path
  enabled                               = true
  interval_duration                     = "6h"
  safety_buffer                         = "24h"
  issuer_safety_buffer                  = "720h"
  pause_duration                        = "1m0s"
  min_startup_backoff_duration          = "1m"
  max_startup_backoff_duration          = "2m"
  tidy_cert_store                       = true
  tidy_revoked_certs                    = true
  tidy_expired_issuers                  = true
  tidy_revoked_cert_issuer_associations = true
}

resource "vault_pki_secret_backend_intermediate_cert_request" "sub" {
  backend               = vault_mount.sub.path
  type                  = "internal"
  key_name              = "sub-key"
  key_type              = "ec"
  key_bits              = 256
  common_name           = "Example Issuing CA"
  organization          = "Example"
  key_usage             = ["CertSign", "CRLSign"]
  add_basic_constraints = true
}

resource "vault_pki_secret_backend_root_sign_intermediate" "sub" {
  backend                   = vault_mount.root.path
  issuer_ref                = vault_pki_secret_backend_issuer.root.issuer_id
  csr                       = vault_pki_secret_backend_intermediate_cert_request.sub.csr
  common_name               = "Example Issuing CA"
  ttl                       = "43800h"
  not_before_duration       = "10m"
  max_path_length           = 0
  skid                      = "01:02:03:04:05:06:07:08:09:0a:0b:0c:0d:0e:0f:10:11:12:13:14"
  exclude_cn_from_sans      = true
  revoke                    = true
  permitted_dns_domains     = ["example.com"]
  excluded_dns_domains      = ["secret.example.com"]
  permitted_ip_ranges       = ["10.0.0.0/8"]
  excluded_ip_ranges        = ["10.9.0.0/16"]
  permitted_email_addresses = ["example.com"]
  excluded_email_addresses  = ["root@example.com"]
  permitted_uri_domains     = [".example.com"]
  excluded_uri_domains      = ["old.example.com"]
}

resource "vault_pki_secret_backend_intermediate_set_signed" "sub" {
  backend     = vault_mount.sub.path
  certificate = vault_pki_secret_backend_root_sign_intermediate.sub.certificate_bundle
}

resource "vault_pki_secret_backend_role" "web" {
  backend                            = vault_pki_secret_backend_intermediate_set_signed.sub.backend
  name                               = "web"
  ttl                                = 86400
  max_ttl                            = 2592000
  not_before_duration                = "1m"
  key_type                           = "ec"
  key_bits                           = 256
  allowed_domains                    = ["example.com", "*.example.com"]
  allow_subdomains                   = true
  allow_bare_domains                 = true
  allow_glob_domains                 = true
  allow_localhost                    = false
  allow_wildcard_certificates        = false
  allowed_uri_sans                   = ["spiffe://a.example.com/*"]
  allowed_other_sans                 = ["1.3.6.1.4.1.311.20.2.3;UTF8:*"]
  allowed_serial_numbers             = ["x-*"]
  allowed_user_ids                   = ["*"]
  serial_number_source               = "json"
  cn_validations                     = ["hostname"]
  key_usage                          = ["DigitalSignature"]
  ext_key_usage                      = ["ServerAuth"]
  ext_key_usage_oids                 = ["1.3.6.1.4.1.99999.1"]
  organization                       = ["Example"]
  ou                                 = ["Web", "Operations"]
  country                            = ["NL"]
  basic_constraints_valid_for_non_ca = true

  policy_identifier {
    oid    = "1.3.6.1.4.1.99999.2"
    cps    = "https://example.com/cps"
    notice = "For tests, and nothing else"
  }
  policy_identifier {
    oid = "1.3.6.1.4.1.99999.3"
  }
}

resource "vault_pki_secret_backend_role" "plain" {
  backend            = vault_pki_secret_backend_intermediate_set_signed.sub.backend
  name               = "plain"
  key_type           = "any"
  allow_any_name     = true
  no_store           = true
  policy_identifiers = ["1.3.6.1.4.1.99999.4"]
}

resource "vault_pki_secret_backend_role" "defaults" {
  backend = vault_mount.sub.path
  name    = "defaults"
}

resource "vault_pki_secret_backend_cert" "web" {
  backend            = vault_mount.sub.path
  name               = vault_pki_secret_backend_role.web.name
  common_name        = "www.example.com"
  alt_names          = ["example.com"]
  ip_sans            = ["10.1.2.3"]
  uri_sans           = ["spiffe://a.example.com/web"]
  user_ids           = ["web"]
  ttl                = "720h"
  private_key_format = "pkcs8"
  revoke             = true
}

resource "vault_pki_secret_backend_cert" "with_key" {
  backend         = vault_mount.sub.path
  name            = vault_pki_secret_backend_role.web.name
  common_name     = "mail.example.com"
  revoke_with_key = true
}

resource "vault_pki_secret_backend_sign" "plain" {
  backend                 = vault_mount.sub.path
  name                    = vault_pki_secret_backend_role.plain.name
  csr                     = file("client.csr")
  common_name             = "client.example.com"
  ttl                     = "24h"
  remove_roots_from_chain = true
}

resource "vault_mount" "imported" {
  path = "imported"
  type = "pki"
}

resource "vault_pki_secret_backend_config_ca" "imported" {
  backend    = vault_mount.imported.path
  pem_bundle = "${file("ca.key")}${file("ca.pem")}"
}

data "vault_pki_secret_backend_issuers" "root" {
  backend = vault_pki_secret_backend_issuer.root.backend
}

data "vault_pki_secret_backend_issuer" "root" {
  backend    = vault_mount.root.path
  issuer_ref = vault_pki_secret_backend_issuer.root.issuer_id
}

data "vault_pki_secret_backend_keys" "root" {
  backend = vault_pki_secret_backend_key.root.backend
}

data "vault_pki_secret_backend_key" "root" {
  backend = vault_mount.root.path
  key_ref = vault_pki_secret_backend_key.root.key_id
}

output "intermediate" {
  value = vault_pki_secret_backend_root_sign_intermediate.sub.certificate
}

output "leaf" {
  value = vault_pki_secret_backend_cert.web.certificate
}

output "root" {
  value = data.vault_pki_secret_backend_issuer.root.certificate
}
