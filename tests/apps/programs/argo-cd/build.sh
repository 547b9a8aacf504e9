# shellcheck shell=bash
debian git redis-server
conda argocd-cli=3.4.3
image argocd:1
image library/git:test
