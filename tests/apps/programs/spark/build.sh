# shellcheck shell=bash
debian openjdk-21-jre-headless
pypi pyspark==4.1.2
cp "$recipe/src/"* "$image/opt"
image apache/spark:test 65534 bash /opt/entrypoint.sh
