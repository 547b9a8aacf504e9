#!/bin/bash
# Runs in a guest, beside pintle and kubectl: sets up the host that the argument names, starts Pintle, and
# announces the result of each check (see ../results.rs). kubectl is slow under emulation, so pods report in files.
set -euo pipefail
cd "$(dirname "$0")"

host=$1
status=0
readonly DISK='/var/lib/data disk' REPORTS=/var/lib/reports
readonly DATA=$DISK/pintle
export KUBECONFIG=$DATA/admin.kubeconfig PATH=$PATH:$PWD

# check NAME PATTERN COMMAND...: the command's output, on one line, must match the regular expression.
check() {
  local printed
  printed=$("${@:3}" 2>&1) || true
  printed=${printed//$'\n'/ }
  if [[ $printed =~ $2 ]]; then
    echo "ok: $host: $1"
  else
    printf 'FAILED: %s: %s\t%s\n' "$host" "$1" "$printed"
    status=1
  fi
}

await() {
  local deadline=$((SECONDS + 600))
  until "$@" 2>/dev/null; do
    ((SECONDS < deadline)) || { "$@"; return; }
    sleep 5
  done
}

# mount_xfs DIRECTORY MOUNT-OPTIONS MKFS-OPTION...
mount_xfs() {
  mkdir "$1"
  truncate --size=8G "$1.img"
  mkfs.xfs -q "${@:3}" "$1.img" &>/dev/null
  # The kernel's threads may not write to a file with just any label.
  chcon --type=mount_loopback_t "$1.img"
  mount -o "$2" "$1.img" "$1"
}

# import_image NAME DIRECTORY TAR-OPTION...
import_image() {
  local work layer
  work=$(mktemp -d)
  tar -C "$2" -cf "$work/layer.tar" "${@:3}" .
  layer=$(sha256sum "$work/layer.tar" | cut -d' ' -f1)
  cat >"$work/config.json" <<EOF
{"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]},
 "config": {"Env": ["PATH=/bin:/usr/bin", "container=pintle"], "Volumes": {"/opt": {}}}}
EOF
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1:1\"], \"Layers\": [\"layer.tar\"]}]" >"$work/manifest.json"
  tar -C "$work" -cf "$work/image.tar" manifest.json config.json layer.tar
  pintle image import --data-dir "$DATA" "$work/image.tar"
}

# Adds the guest's systemd and xfs_io to a directory, with a unit that makes systemd enable a controller for its children.
add_systemd() {
  local programs=(/usr/lib/systemd/systemd /usr/lib/systemd/systemd-executor /usr/sbin/xfs_io)
  mkdir -p "$1/etc/systemd/system" "$1/tmp" "$1/run"
  ldd "${programs[@]}" | grep -o '/[^ :]*' | sort -u | xargs cp --parents --dereference -t "$1" /etc/os-release
  cat >"$1/etc/systemd/system/report.service" <<EOF
[Unit]
DefaultDependencies=no
[Service]
TasksMax=50
StandardOutput=null
ExecStart=/bin/sh -c 'cat /sys/fs/cgroup/cgroup.subtree_control >/reports/new; mv /reports/new /reports/systemd; sleep 9999'
EOF
}

# pod NAME SCRIPT [CONTAINER-FIELDS [POD-FIELDS [VOLUME]]]: the manifest of a pod that reports what its script prints.
pod() {
  cat <<EOF
---
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 1, serviceAccountName: test,
  volumes: [{name: reports, hostPath: {path: $REPORTS}}, {name: data, ${5:-}}],
  containers: [{name: main, image: "test:1",
    command: [sh, -c, "{ $2; } >/reports/$1.new 2>&1; mv /reports/$1.new /reports/$1; exec sleep 9999"],
    volumeMounts: [{name: reports, mountPath: /reports}, {name: data, mountPath: /data}], ${3:-}}], ${4:-}}}
EOF
}

common_objects() {
  cat <<EOF
{apiVersion: v1, kind: ServiceAccount, metadata: {name: test}}
---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: runc}, handler: runc}
EOF
}

# A claim of the default class and one with a quota, each with a pod that writes more than its size.
volume_objects() {
  cat <<EOF
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: quota}, provisioner: pintle.io/local,
  parameters: {type: quota}, volumeBindingMode: WaitForFirstConsumer, allowVolumeExpansion: true}
EOF
  for class in local quota; do
    cat <<EOF
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $class},
  spec: {storageClassName: $class, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}}
EOF
    pod "$class" 'fallocate -l 10M /data/a && echo one; fallocate -l 10M /data/b && echo two' '' '' \
      "persistentVolumeClaim: {claimName: $class}"
  done
}

create() { kubectl create --validate=false -f - >/dev/null; }
report() { await cat "$REPORTS/$1"; }
inside() { kubectl exec "$1" -- sh -c "$2"; }
doctor() { pintle doctor --data-dir "$DATA"; }
log() { journalctl --unit=pintle --output=cat; }

apparmor() {
  local read='/opt/cat /proc/self/attr/current' limits='resources: {limits: {memory: 256Mi, cpu: 900m}}'
  apparmor_parser --replace --skip-cache <<<'/opt/cat { /opt/cat mr, }'
  systemd-run --quiet --unit=pintle --service-type=notify --property=TimeoutStartSec=infinity \
    pintle up --data-dir "$DATA" --disable dns,gateway-api,ingress,kube-proxy,load-balancer,network-policy
  import_image test /tmp/image >/dev/null
  {
    common_objects
    pod plain "$read; cat /sys/fs/cgroup/cpu.max" "$limits, securityContext: {allowPrivilegeEscalation: false}"
    pod mounts "mount -t tmpfs none /data && $read" 'securityContext: {capabilities: {add: [SYS_ADMIN]}}' 'hostUsers: false'
    pod chosen "$read" 'securityContext: {appArmorProfile: {type: Unconfined}}'
  } | create
  check 'a pod keeps its CPU limit without the memory controller' '90000 100000$' report plain
  check "a pod gets the default profile, and not the host's" '^pintle-default-1 ' report plain
  check 'a pod that names no profile may not mount' 'denied' report mounts
  check "the host's profile attaches in an Unconfined pod" 'Permission denied' report chosen
  check 'an exec gets the default profile' '^pintle-default-1 ' inside plain "$read"
  check 'the ignored memory limit gets an Event' memory kubectl get events --field-selector reason=LimitNotEnforced
  check 'the start names the memory controller' cgroup_enable=memory log
  check 'doctor names the memory controller' 'cgroups +warning.*cgroup_enable=memory' doctor
}

quota_checks() {
  check 'a volume of the default class has no hard limit' '^one two$' report local
  check 'its files take attributes' '^changed$' inside local '/usr/sbin/xfs_io -c "chattr +d" /data/a && echo changed'
  check 'a quota is a hard limit' '^one .*No space left on device$' report quota
  check 'a file stays in its project' 'not permitted' inside quota '/usr/sbin/xfs_io -c "chproj 0" /data/a'
  check 'a directory passes its project on' 'not permitted' inside quota '/usr/sbin/xfs_io -c "chattr -P" /data'
  kubectl patch pvc quota --patch '{"spec": {"resources": {"requests": {"storage": "32Mi"}}}}' >/dev/null
  check 'a claim with a quota grows' 'condition met' \
    kubectl wait pvc/quota --for=jsonpath='{.status.capacity.storage}'=32Mi --timeout=10m
  check 'its pod gets the new limit' '^two .*No space left' \
    inside quota 'exec 2>&1; fallocate -l 10M /data/b && echo two; fallocate -l 20M /data/c'
  kubectl delete pod quota >/dev/null
  mkdir /tmp/backup
  head --bytes=8M /dev/zero >/tmp/backup/rows
  ln -s rows /tmp/backup/link
  tar -C /tmp/backup -cf /tmp/backup.tar .
  await pintle volume import --data-dir "$DATA" default/quota /tmp/backup.tar --replace >/dev/null
  pod imported 'cd /data; fallocate -l 20M a && echo one; fallocate -l 8M b' '' '' \
    'persistentVolumeClaim: {claimName: quota}' | create
  check 'imported files count, and those in the trash do not' '^one .*No space left on device$' report imported
  check 'an imported symlink can be renamed' '^renamed' \
    find "$DATA/volumes" -name link -exec mv --no-copy --verbose {} {}.new ';'
}

selinux() {
  local serve='cat /sys/fs/cgroup/memory.max; echo served >/data/index.html; httpd -h /data'
  local fetch='until wget -qO- http://web.default.svc.cluster.local 2>/dev/null; do sleep 3; done'
  install pintle /usr/local/bin
  mount_xfs "$DISK" prjquota
  mount_xfs /var/lib/old defaults -m crc=0 -n ftype=0
  add_systemd /tmp/image
  restorecon -R "$DISK" /usr/local/bin
  # The policy confines the original when a service runs it.
  cp /usr/bin/journalctl /usr/local/bin
  setenforce 1
  check 'doctor names the confined runc' 'keeps [^ ]*/runc .*copy it to /usr/local/sbin' doctor
  cp "$(command -v runc)" /usr/local/sbin
  pintle service install --no-start up --data-dir "$DATA" >/dev/null
  systemctl start pintle
  import_image test /tmp/image >/dev/null
  {
    common_objects
    volume_objects
    pod systemd 'exec /usr/lib/systemd/systemd --unit=report.service' 'securityContext: {privileged: true}'
    pod web "$serve" 'resources: {limits: {memory: 256Mi}}' | sed 's/name: web/&, labels: {app: web}/'
    pod runc "$fetch" '' 'runtimeClassName: runc'
    echo '---'
    echo '{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}'
  } | create
  check 'a pod runs with its memory limit' '^268435456$' report web
  check 'a pod of runc reaches a Service by its name' '^served$' report runc
  check 'systemd in a pod enables controllers' pids report systemd
  check 'exec follows systemd into its cgroup' '^0::[^ ]*/init.scope$' inside systemd 'cat /proc/self/cgroup'
  check 'a pod with systemd can be deleted' 'deleted( from default namespace)?$' kubectl delete pod systemd --timeout=10m
  quota_checks
  check "an image may have another policy's labels" 'labelled:1' import_image labelled /tmp/image/etc \
    --format=pax --pax-option=SCHILY.xattr.security.selinux:=system_u:object_r:elsewhere_t:s0
  check 'the start names SELinux' 'SELinux is enforcing' log
  check 'doctor names SELinux and the quotas' 'selinux +warning.*enforces project quotas' doctor
  chcon --type=user_home_t /usr/local/bin/pintle
  check 'doctor names a binary that was moved from a home' 'type user_home_t.*restorecon' doctor
  check 'doctor names a confined domain' 'in the domain init_t' \
    systemd-run --quiet --wait --pipe pintle doctor --data-dir "$DATA"
  restorecon /usr/local/bin/pintle
  mkdir /var/lib/old/pintle
  check 'doctor names an XFS without file types' 'xfs +FAILURE.*ftype=1' pintle doctor --data-dir /var/lib/old/pintle
  check 'SELinux was enforcing' '^Enforcing$' getenforce
}

trap '(($? == 0)) || { log | tail -n 40; dmesg | grep -iw denied | tail -n 20; }' EXIT
mkdir --mode=777 "$REPORTS"
install -D /usr/bin/busybox /tmp/image/bin/sh
install -D /usr/bin/busybox /tmp/image/opt/cat
case $host in
  apparmor) apparmor ;;
  selinux) selinux ;;
esac
((status == 0))
