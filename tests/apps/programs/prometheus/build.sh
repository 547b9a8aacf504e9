# shellcheck shell=bash
conda prometheus=2.34.0
image prometheus:1
