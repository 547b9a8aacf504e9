#!/bin/bash
# Runs in the guest as job.service: runs the job on /dev/vdb, and reports on the serial ports (see ../guest.rs).

run_job() {
  mkdir -p /job && mount /dev/vdb /job || return
  cp --recursive --symbolic-link /job/files/. / || return
  # A node needs an address and a default route. This link drops every packet.
  ip link add eth0 type dummy || return
  ip address add 192.0.2.10/24 dev eth0 && ip link set eth0 up && ip route add default via 192.0.2.1 || return
  bash /job/run
}

stty --file /dev/ttyS1 raw
run_job >/dev/ttyS1 2>&1
echo "$?" >/dev/ttyS2
# Waits until the output has been sent.
stty --file /dev/ttyS1 raw
