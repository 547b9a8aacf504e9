# shellcheck shell=bash
debian postgresql-17 python3-psycopg2
pypi "patroni[etcd3]==4.1.6"
