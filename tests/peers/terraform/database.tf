variable "postgres" {}

resource "vault_mount" "database" {
  path = "database"
  type = "database"
}

resource "vault_password_policy" "long" {
  name   = "long"
  policy = <<-EOT
    length = 32
    rule "charset" {
      charset = "abcdefghijklmnopqrstuvwxyz0123456789"
    }
  EOT
}

resource "vault_database_secret_backend_connection" "main" {
  backend                  = vault_mount.database.path
  name                     = "main"
  allowed_roles            = ["app", "static"]
  password_policy          = vault_password_policy.long.name
  root_rotation_statements = ["ALTER ROLE \"{{username}}\" WITH PASSWORD '{{password}}'"]
  postgresql {
    connection_url          = "postgresql://{{username}}:{{password}}@/postgres?host=${var.postgres}"
    username                = "admin"
    password                = "first-password"
    username_template       = "v-{{.RoleName}}-{{random 8}}"
    password_authentication = "scram-sha-256"
    max_open_connections    = 3
    max_idle_connections    = 2
    max_connection_lifetime = 600
  }
}

resource "vault_database_secret_backend_role" "app" {
  backend               = vault_mount.database.path
  name                  = "app"
  db_name               = vault_database_secret_backend_connection.main.name
  default_ttl           = 3600
  max_ttl               = 86400
  creation_statements   = ["CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"]
  renew_statements      = ["ALTER ROLE \"{{name}}\" VALID UNTIL '{{expiration}}'"]
  revocation_statements = ["DROP ROLE \"{{name}}\""]
}

resource "vault_database_secret_backend_static_role" "static" {
  backend             = vault_mount.database.path
  name                = "static"
  db_name             = vault_database_secret_backend_connection.main.name
  username            = "reports"
  rotation_period     = 86400
  rotation_statements = ["ALTER ROLE \"{{name}}\" WITH PASSWORD '{{password}}'"]
}

resource "vault_database_secrets_mount" "both" {
  path = "both"
  postgresql {
    name           = "main"
    allowed_roles  = ["*"]
    connection_url = "postgresql://{{username}}:{{password}}@/postgres?host=${var.postgres}"
    username       = "admin"
    password       = "first-password"
  }
}
