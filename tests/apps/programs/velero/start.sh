# shellcheck shell=bash
echo started >>/data/starts
exec busybox httpd -f -p 8080
