# shellcheck shell=bash
# The Python client before 37 polls its socket before each WebSocket frame, and so waits for the connection's end.
pypi ansible-core==2.19.3 kubernetes==33.1.0 jsonpatch==1.33
# Of the community package's collections, one is needed.
pypi --no-deps --target /var/cache/all ansible==12.1.0
mkdir -p "$image/usr/share/ansible/collections/ansible_collections"
mv "$image/var/cache/all/ansible_collections/kubernetes" "$image/usr/share/ansible/collections/ansible_collections"
