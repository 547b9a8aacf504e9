# shellcheck shell=bash
conda traefik=3.7.1
