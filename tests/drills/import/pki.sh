#!/usr/bin/env bash
# Writes a PKI as kubeadm lays it out, with RSA keys in PKCS #1, to ./pki, and an administrator's ./admin.conf.
set -euo pipefail
mkdir -p pki/etcd
cd pki

key() { openssl genrsa -traditional -out "$1.key" 2048; }
ca() {
    key "$1"
    openssl req -x509 -key "$1.key" -subj "/CN=$2" -days 3650 -out "$1.crt"
}
# NAME CA SUBJECT NAMES
leaf() {
    key "$1"
    openssl req -x509 -key "$1.key" -CA "$2.crt" -CAkey "$2.key" -subj "$3" -days 365 -out "$1.crt" \
        -addext basicConstraints=critical,CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \
        -addext "subjectAltName=$4"
}

ca ca kubernetes
ca front-proxy-ca front-proxy-ca
ca etcd/ca etcd-ca
leaf apiserver ca /CN=kube-apiserver DNS:kubernetes,DNS:api.example.test,IP:10.200.0.1
leaf etcd/server etcd/ca /CN=master IP:127.0.0.1
leaf apiserver-etcd-client etcd/ca /CN=kube-apiserver-etcd-client DNS:client
leaf ../admin ca /O=system:masters/CN=kubernetes-admin DNS:client
key sa
openssl pkey -in sa.key -pubout -out sa.pub

cd ..
cat >admin.conf <<END
apiVersion: v1
kind: Config
current-context: admin
contexts: [{name: admin, context: {cluster: old, user: admin}}, {name: none, context: {cluster: old}}]
users: [{name: admin, user: {client-certificate: admin.crt, client-key: admin.key}}]
clusters:
  - name: old
    cluster: {server: "https://127.0.0.1:6443", tls-server-name: api.example.test, certificate-authority: pki/ca.crt}
END
cat >encryption.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers: [{aescbc: {keys: [{name: key1, secret: $(openssl rand -base64 32)}]}}, {identity: {}}]
END
