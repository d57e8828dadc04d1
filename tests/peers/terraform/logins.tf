resource "vault_ldap_auth_backend" "defaults" {
  url = "ldap://127.0.0.1:1"
}

resource "vault_ldap_auth_backend" "directory" {
  path                 = "directory"
  url                  = "ldaps://127.0.0.1:1"
  certificate          = file("ca.pem")
  binddn               = "CN=vault,DC=example,DC=com"
  bindpass             = "secret"
  userdn               = "OU=Users,DC=example,DC=com"
  userattr             = "sAMAccountName"
  upndomain            = "EXAMPLE.COM"
  groupdn              = "OU=Groups,DC=example,DC=com"
  groupattr            = "memberOf"
  groupfilter          = "(member:1.2.840.113556.1.4.1941:={{.UserDN}})"
  case_sensitive_names = true
  max_page_size        = 500
  connection_timeout   = 5
  token_ttl            = 600
  token_policies       = ["base"]
}

resource "vault_ldap_auth_backend_group" "ops" {
  backend   = vault_ldap_auth_backend.defaults.path
  groupname = "Ops"
  policies  = ["ops", "base"]
}

resource "vault_ldap_auth_backend_user" "ann" {
  backend  = vault_ldap_auth_backend.defaults.path
  username = "ann"
  groups   = ["ops", "dev"]
  policies = ["own"]
}

resource "vault_auth_backend" "kubernetes" {
  type = "kubernetes"
}

resource "vault_kubernetes_auth_backend_config" "cluster" {
  backend              = vault_auth_backend.kubernetes.path
  kubernetes_host      = "https://127.0.0.1:1"
  kubernetes_ca_cert   = file("ca.pem")
  pem_keys             = [trimspace(file("client.pub"))]
  disable_local_ca_jwt = true
}

resource "vault_kubernetes_auth_backend_role" "web" {
  backend                          = vault_kubernetes_auth_backend_config.cluster.backend
  role_name                        = "web"
  bound_service_account_names      = ["web", "api"]
  bound_service_account_namespaces = ["*"]
  audience                         = "vault"
  alias_name_source                = "serviceaccount_name"
  token_ttl                        = 3600
  token_policies                   = ["web"]
}
