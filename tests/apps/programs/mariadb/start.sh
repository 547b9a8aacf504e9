# shellcheck shell=bash
options=(--no-defaults --datadir=/data/db --innodb-log-file-size=8M)
[ -d /data/db ] || mariadb-install-db "${options[@]}" --auth-root-authentication-method=normal --skip-test-db
exec mariadbd "${options[@]}" --socket=/tmp/socket --server-id=$((INDEX + 1)) --log-bin=log
