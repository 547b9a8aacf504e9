# shellcheck shell=bash
go_module=$recipe/src
go_program . /opt/old/client
GOFLAGS=-modfile=new.mod go_program . /opt/new/client
