#!/bin/bash
# Stands in for systemctl and journalctl, for one unit. As with Type=notify, a restart returns when the member is ready.
unit=/etc/systemd/system/pintle-etcd.service

is_running() { [ -e /run/pid ] && [ -e "/proc/$(cat /run/pid)/cwd" ]; }
is_ready() { grep -q 'notifying init daemon' /run/journal; }

stop() {
  if is_running; then kill "$(cat /run/pid)"; fi
  while is_running; do sleep 0.05; done
  rm -f /run/pid
}

start() {
  : >/run/journal
  (
    cd / || exit
    unset "${!ETCD_@}"
    set -a
    # shellcheck source=/dev/null
    . "$(sed -n 's/^EnvironmentFile=//p' $unit)"
    mapfile -t words < <(sed -n 's/^ExecStart=//p' $unit | xargs -n1)
    exec -a "${words[1]}" "${words[0]#@}"
  ) >>/run/journal 2>&1 &
  echo $! >/run/pid
}

case $1 in
--unit=*) cat /run/journal ;;
daemon-reload) touch /run/reloaded ;;
show) if is_running; then cat /run/pid; else echo 0; fi ;;
is-active) is_running && is_ready ;;
start) start ;;
stop) stop ;;
restart)
  stop
  start
  while is_running && ! is_ready; do sleep 0.05; done
  is_running
  ;;
esac
