# shellcheck shell=bash
conda nodejs=24
in_image PATH=/opt/conda/bin:/usr/bin NODE_EXTRA_CA_CERTS=/machine.crt npm install --silent --ignore-scripts --cache /var/cache/npm \
  --prefix /opt etcd3@1.1.2
