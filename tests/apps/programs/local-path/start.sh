# shellcheck shell=bash
echo started >>/data/starts
trap exit TERM
busybox httpd -f -p 8080 &
wait
