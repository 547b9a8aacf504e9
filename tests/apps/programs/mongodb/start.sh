# shellcheck shell=bash
exec mongod --dbpath /data --bind_ip_all --replSet notes --oplogSize 50 --wiredTigerCacheSizeGB 0.25
