# shellcheck shell=bash
debian postgresql-17
# The operator runs PostgreSQL as this user, and finds its programs on PATH.
in_image usermod --uid 26 postgres
in_image sh -c 'ln -s /usr/lib/postgresql/17/bin/* /usr/local/bin'
go_program github.com/cloudnative-pg/cloudnative-pg/cmd/manager "/operator/manager_$(dpkg --print-architecture)"
ln -s "operator/manager_$(dpkg --print-architecture)" "$image/manager"
manifests github.com/cloudnative-pg/cloudnative-pg releases/cnpg-1.31.0.yaml
image cloudnative-pg/cloudnative-pg:1.31.0 65532:65532 /manager
image cloudnative-pg/postgresql:17 26
