# shellcheck shell=bash
cat >/tmp/vault.hcl <<END
disable_mlock = true
api_addr = "http://$POD_IP:8200"
cluster_addr = "https://$HOSTNAME.vault:8201"
listener "tcp" {
  address = "0.0.0.0:8200"
  tls_disable = true
}
storage "raft" {
  path = "/data"
}
service_registration "kubernetes" {
  namespace = "default"
  pod_name = "$HOSTNAME"
}
END
exec vault server -config=/tmp/vault.hcl
