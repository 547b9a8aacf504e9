# shellcheck shell=bash
go_module=$recipe/src go_program . /opt/old/client
# Go chooses its toolchain by a file named go.mod.
install -D -t "$scratch/new" "$recipe/src/main.go"
cp "$recipe/src/new.mod" "$scratch/new/go.mod"
cp "$recipe/src/new.sum" "$scratch/new/go.sum"
go_module=$scratch/new go_program . /opt/new/client
