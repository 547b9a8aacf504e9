# shellcheck shell=bash
# Installs the suite's cert-manager, with Pebble in the place of Let's Encrypt.
apply --filename crds
quietly kubectl wait --for=condition=Established crd --all
kubectl create namespace cert-manager
fill cert-manager.yaml SERVER=10.99.0.201 | sed 's/site-1.test/shop.example.com/; s/namespace: default/namespace: cert-manager/' |
  apply --namespace cert-manager --filename -
