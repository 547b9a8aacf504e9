# shellcheck shell=bash
debian rsyslog
image rsyslog:1
