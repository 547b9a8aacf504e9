# shellcheck shell=bash
conda kubernetes-helm=4.2.0
