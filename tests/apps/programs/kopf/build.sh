# shellcheck shell=bash
pypi kopf==1.45.2 kubernetes==37.0.2
image library/kopf:test
