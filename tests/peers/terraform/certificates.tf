resource "vault_mount" "ssh" {
  path = "ssh"
  type = "ssh"
}

resource "vault_ssh_secret_backend_ca" "ca" {
  backend              = vault_mount.ssh.path
  generate_signing_key = true
  key_type             = "ed25519"
}

resource "vault_ssh_secret_backend_role" "defaults" {
  backend                 = vault_mount.ssh.path
  name                    = "defaults"
  key_type                = "ca"
  allow_host_certificates = true
}

resource "vault_ssh_secret_backend_role" "people" {
  backend                 = vault_mount.ssh.path
  name                    = "people"
  key_type                = "ca"
  allow_user_certificates = true
  allowed_users           = "ann,bo"
  allowed_extensions      = "permit-pty"
  default_extensions      = { permit-pty = "" }
  algorithm_signer        = "rsa-sha2-512"
  ttl                     = "1800"
  allowed_user_key_config {
    type    = "rsa"
    lengths = [2048, 4096]
  }
}

resource "vault_ssh_secret_backend_role" "otp" {
  backend      = vault_mount.ssh.path
  name         = "otp"
  key_type     = "otp"
  default_user = "ann"
  cidr_list    = "10.0.0.0/8"
}

resource "vault_mount" "pki" {
  path = "pki"
  type = "pki"
}

resource "vault_pki_secret_backend_root_cert" "root" {
  backend     = vault_mount.pki.path
  type        = "internal"
  common_name = "root"
  key_type    = "ec"
  key_bits    = 256
}

resource "vault_pki_secret_backend_config_cluster" "cluster" {
  backend = vault_pki_secret_backend_root_cert.root.backend
  path    = "https://127.0.0.1:1/v1/pki"
}

resource "vault_pki_secret_backend_config_acme" "acme" {
  backend    = vault_pki_secret_backend_config_cluster.cluster.backend
  enabled    = true
  eab_policy = "always-required"
}

resource "vault_pki_secret_backend_acme_eab" "web" {
  backend = vault_pki_secret_backend_config_acme.acme.backend
}
