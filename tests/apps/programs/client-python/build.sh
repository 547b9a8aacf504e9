# shellcheck shell=bash
for release in old:32.0.1 new:37.0.3; do
  pypi --target "/opt/${release%:*}" "kubernetes==${release#*:}"
  install "$recipe/src/client.py" "$image/opt/${release%:*}/client"
done
