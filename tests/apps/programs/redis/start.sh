# shellcheck shell=bash
follow=()
[ "$INDEX" = 0 ] || follow=(--replicaof redis-0.redis 6379)
exec redis-server --protected-mode no --appendonly yes --appendfsync always --repl-diskless-sync-delay 0 "${follow[@]}"
