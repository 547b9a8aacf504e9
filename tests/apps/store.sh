# shellcheck shell=bash
# For the programs that use the store: three members, their faults, and a writer that works through them.

ENDPOINTS=https://127.0.0.1:2379,https://127.0.0.2:2379,https://127.0.0.3:2379

# eventually COMMAND...: repeats it until it succeeds, and prints what it printed last.
eventually() {
  local printed deadline=$((SECONDS + 200))
  until printed=$("$@" 2>&1); do
    ((SECONDS < deadline)) || { echo "gave up on $*: $printed" >&2; return 1; }
    sleep 0.1
  done
  [ -z "$printed" ] || echo "$printed"
}

# background NAME COMMAND...: its output goes to NAME.log.
background() { (exec >>"$1.log" 2>&1; "${@:2}") & }

# serve NAME COMMAND...: runs a command of the program's image in the background, and writes NAME.pid.
serve() {
  # shellcheck disable=SC2016
  background "$1" inside sh -c 'echo $$ >"$0.pid"; exec env "$@"' "$@"
}

# stop SIGNAL NAME: fails if the process had ended already.
stop() {
  kill "-$1" "$(cat "$2.pid")"
  eventually test ! -e "/proc/$(cat "$2.pid")"
}

# Replaces the shell with Pintle's store, or with the etcd that is to check a transcript.
exec_etcd() {
  [ -z "${PINTLE_APPS_ETCD-}" ] || exec "$PINTLE_APPS_ETCD" "$@"
  exec "$PINTLE" etcd "$@"
}

# ctl ETCDCTL ARGUMENTS...: as root.
ctl() {
  ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS-$ENDPOINTS} pintle etcdctl --cacert=ca.crt --cert=root.crt --key=root.key \
    --user=root:root-secret "$@"
}

# certificate NAME OPENSSL ARGUMENTS...: writes NAME.crt and NAME.key.
certificate() {
  quietly openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" \
    -keyout "$1.key" -out "$1.crt" "${@:2}"
}

# start_member NUMBER
start_member() {
  local flags
  mapfile -t flags <flags
  background "m$1" exec_etcd --name="m$1" --data-dir="m$1" "${flags[@]}" \
    --{listen,advertise}-client-urls="https://127.0.0.$1:2379" \
    --{listen,initial-advertise}-peer-urls="https://127.0.0.$1:2380"
  echo $! >"m$1.pid"
}

# start_store FLAGS...: with authentication on. The user `app` has the password `secret`, app.crt and no rights yet.
start_store() {
  local name member
  certificate ca -addext keyUsage=keyCertSign
  for name in member root app; do
    certificate $name -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
      -addext subjectAltName=IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3
  done
  printf '%s\n' "$@" --bcrypt-cost=4 --{,peer-}cert-file=member.crt --{,peer-}key-file=member.key \
    --peer-client-cert-auth --peer-trusted-ca-file=ca.crt \
    --initial-cluster=m1=https://127.0.0.1:2380,m2=https://127.0.0.2:2380,m3=https://127.0.0.3:2380 >flags
  for member in 1 2 3; do start_member $member; done
  # Unpacks the image before two commands can need it at once.
  inside true
  eventually ctl endpoint health >/dev/null
  quietly ctl user add root:root-secret
  quietly ctl user add app:secret
  for name in root app; do
    quietly ctl role add $name
    quietly ctl user grant-role $name $name
  done
  quietly ctl auth enable
  touch acknowledged.log
}

# allow read|readwrite PREFIX
allow() { quietly ctl role grant-permission app --prefix "$@"; }

# leader MEMBER...: prints the number of the one among them that leads.
leader() {
  local member
  for member; do
    ETCDCTL_ENDPOINTS=https://127.0.0.$member:2379 ctl endpoint status --write-out=fields 2>/dev/null |
      awk '/^"MemberID"/ { id = $3 } /^"Leader"/ { leads = $3 "" == id } END { exit !leads }' && echo "$member" && return
  done
  return 1
}

# Waits for a write that began after this call.
writes_go_on() {
  eventually grep --quiet --line-regexp $(($(wc --lines <acknowledged.log) + 2)) acknowledged.log
}

# bring_back MEMBER: the program must write both without the member and with it.
bring_back() {
  writes_go_on
  start_member "$1"
  eventually ctl endpoint health >/dev/null
  writes_go_on
}

kill_leader() {
  local old member others=()
  writes_go_on
  old=$(eventually leader 1 2 3)
  for member in 1 2 3; do [ $member = "$old" ] || others+=("$member"); done
  stop KILL "m$old"
  eventually leader "${others[@]}" >/dev/null
  bring_back "$old"
}

rolling_restart() {
  local member
  for member in 1 2 3; do
    stop TERM m$member
    bring_back $member
  done
}

# A writer writes 1, 2, 3 and so on, and appends each to acknowledged.log once it has succeeded. It ends when it finds the
# file `stop`, which it removes. This one runs the transcript's write.sh with each number. A library's client is its own.
write_numbers() {
  local number
  for ((number = 1; ; number++)); do
    # shellcheck source=/dev/null
    . ./write.sh $number
    echo $number >>acknowledged.log
    [ ! -e stop ] || break
    # Leaves some CPU to the others.
    sleep 0.05
  done
  rm stop
}

start_writer() { background writer write_numbers; }

stop_writer() {
  touch stop
  eventually test ! -e stop
}

# Fails unless its input has each acknowledged number once, in any order, and nothing else.
all_acknowledged() { sort --numeric-sort | diff acknowledged.log -; }

# values PREFIX
values() { ctl get --prefix --print-value-only "$1"; }

# count_keys PREFIX
count_keys() { ctl get --prefix --write-out=json "$1" | jq '.count // 0'; }
