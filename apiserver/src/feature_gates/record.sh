#!/usr/bin/env bash
# Prints gates.txt: the feature gates of the real kube-apiserver, with their defaults and whether they are locked.
# KUBECONFIG names a running server without --feature-gates, and kube-apiserver on PATH is the same version.
set -euo pipefail

defaults=$(kubectl get --raw /metrics |
  sed -nE 's/^kubernetes_feature_enabled\{name="([^"]*)".* ([01])$/\1 \2/p' | sed 's/ 0$/ false/; s/ 1$/ true/' |
  grep -vE '^All(Alpha|Beta) ' | LC_ALL=C sort)
# The program fails at once, and names each gate that cannot be flipped.
flipped=$(sed 's/ true$/=false/; s/ false$/=true/' <<<"$defaults" | paste -sd,)
errors=$(kube-apiserver --feature-gates="$flipped" 2>&1 || true)

while read -r name default; do
  case $errors in
    *"cannot set feature gate $name to "*) echo "$name $default locked" ;;
    *) echo "$name $default" ;;
  esac
done <<<"$defaults"
