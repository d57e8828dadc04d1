variable "aws" { type = map(string) }

resource "vault_aws_secret_backend" "aws" {
  access_key   = var.aws.access_key
  secret_key   = var.aws.secret_key
  iam_endpoint = var.aws.iam_endpoint
  sts_endpoint = var.aws.sts_endpoint
  sts_region   = var.aws.sts_region
}

resource "vault_aws_secret_backend_role" "user" {
  backend         = vault_aws_secret_backend.aws.path
  name            = "user"
  credential_type = "iam_user"
  iam_tags        = { team = "shop" }
  policy_document = jsonencode({ Version = "2012-10-17", Statement = [{ Effect = "Allow", Action = "s3:*", Resource = "*" }] })
}

resource "vault_aws_secret_backend_role" "deploy" {
  backend         = vault_aws_secret_backend.aws.path
  name            = "deploy"
  credential_type = "assumed_role"
  role_arns       = ["arn:aws:iam::123456789012:role/deploy"]
  default_sts_ttl = 900
}

resource "vault_aws_secret_backend_static_role" "app" {
  backend         = vault_aws_secret_backend.aws.path
  name            = "app"
  username        = "app"
  rotation_period = 3600
}

resource "vault_auth_backend" "aws" { type = "aws" }

resource "vault_aws_auth_backend_client" "aws" {
  backend      = vault_auth_backend.aws.path
  access_key   = var.aws.access_key
  secret_key   = var.aws.secret_key
  iam_endpoint = var.aws.iam_endpoint
  sts_endpoint = var.aws.sts_endpoint
  sts_region   = var.aws.sts_region
}

resource "vault_aws_auth_backend_config_identity" "aws" {
  backend      = vault_auth_backend.aws.path
  iam_alias    = "full_arn"
  iam_metadata = ["canonical_arn", "account_id"]
}

resource "vault_aws_auth_backend_sts_role" "other" {
  backend    = vault_auth_backend.aws.path
  account_id = "111122223333"
  sts_role   = "arn:aws:iam::111122223333:role/vault"
}

resource "vault_aws_auth_backend_role" "app" {
  backend                  = vault_aws_auth_backend_client.aws.backend
  role                     = "app"
  bound_iam_principal_arns = ["arn:aws:iam::123456789012:user/app", "arn:aws:iam::111122223333:role/*"]
  token_policies           = ["app"]
  token_ttl                = 600
}
