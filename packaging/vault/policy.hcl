# The operator's access to Vault, for the default mount and base paths.

# API keys.
path "secret/data/mongodbenterprise/operator/*" {
  capabilities = ["read"]
}

# Passwords, certificates and storage keys. The operator creates agent keys here, and cannot change an existing secret.
path "secret/data/mongodbenterprise/database/*" {
  capabilities = ["read", "create"]
}

path "auth/token/renew-self" {
  capabilities = ["update"]
}
