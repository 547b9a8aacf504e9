# shellcheck shell=bash
conda opentofu=1.11.5 terraform-provider-kubernetes=3.1.0
mirror=$image/opt/providers/registry.opentofu.org/hashicorp/kubernetes/3.1.0/linux_$(dpkg --print-architecture)
mkdir -p "$mirror"
find "$image/opt/conda" -type f -name 'terraform-provider-kubernetes*' -size +1M -exec mv {} "$mirror" \;
