# shellcheck shell=bash
conda kubernetes-server=1.34.3
