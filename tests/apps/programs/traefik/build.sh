# shellcheck shell=bash
conda traefik=3.7.1
image traefik:1
