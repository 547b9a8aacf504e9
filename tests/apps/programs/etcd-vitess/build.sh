# shellcheck shell=bash
go_module=$recipe/src go_program . /usr/local/bin/client
