# shellcheck shell=bash
debian mariadb-server
image library/mariadb:test
