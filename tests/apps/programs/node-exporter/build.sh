# shellcheck shell=bash
debian prometheus-node-exporter
image prometheus/node-exporter:test 65534 prometheus-node-exporter
