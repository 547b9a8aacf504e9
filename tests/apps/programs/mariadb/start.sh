# shellcheck shell=bash
options=(--no-defaults --datadir=/data/db --innodb-log-file-size=8M)
: >/tmp/init.sql
if [ ! -d /data/db ]; then
  mariadb-install-db "${options[@]}" --auth-root-authentication-method=normal --skip-test-db
  echo "set sql_log_bin = 0; create user copier; grant replication slave on *.* to copier;" >/tmp/init.sql
fi
exec mariadbd "${options[@]}" --socket=/tmp/socket --server-id=$((INDEX + 1)) --log-bin=log --init-file=/tmp/init.sql
