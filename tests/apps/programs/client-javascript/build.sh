# shellcheck shell=bash
conda nodejs=24
for release in old:1.0.0 new:2.0.2; do
  in_image PATH=/opt/conda/bin:/usr/bin NODE_EXTRA_CA_CERTS=/machine.crt npm install --silent --ignore-scripts --cache /var/cache/npm \
    --prefix "/opt/${release%:*}" "@kubernetes/client-node@${release#*:}"
  install "$recipe/src/client.mjs" "$image/opt/${release%:*}"
  ln -s client.mjs "$image/opt/${release%:*}/client"
done
