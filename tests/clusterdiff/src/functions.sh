# shellcheck shell=sh
# The functions that a scenario's `run` scripts can call.
cd /out || exit

# Appends a line to the file "log", or to the one that LOG names.
note() { echo "$*" >>"${LOG:-log}"; }

# Sleeps, but lets traps run at once.
nap() {
    sleep "$1" &
    wait $!
}

# Never returns. As process 1 it ignores signals that have no trap.
idle() { while :; do nap 1000; done; }

# Waits until a file exists.
await() { until [ -e "$1" ]; do nap 0.5; done; }

# Succeeds the first time that it is called with this name, in any container.
first() { mkdir ".first-$1" 2>/dev/null; }

# serve [NAME [CODE]]: notes its start and SIGTERM, on which it exits.
serve() {
    name=${1:+$1 } code=${2:-0}
    trap 'note "${name}TERM"; exit "$code"' TERM
    note "${name}start"
    idle
}

# show FILE SCRIPT: keeps the script's latest output in the file.
show() {
    while :; do
        (eval "$2") >".new-$1" 2>&1
        mv ".new-$1" "$1"
        nap 1
    done
}

# Prints the path, mode, owner and content of the files in a volume.
tree() {
    find -L "$1" -name '..*' -prune -o -type f -print | sort | while read -r file; do
        echo "$(stat -Lc '%n %a %u:%g' "$file") $(cat "$file")"
    done
}
