//! Private files, mounts, and what a clone gets of them.

use std::fs;
use std::path::Path;

use harness::machines::result;
use harness::{DEADLINE, netns, output};
use serde_json::{Value, json};

use crate::laptop::{Laptop, web_pod};

#[test]
fn each_node_has_lasting_files_on_every_file_system_of_the_host() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let outside = laptop.outside();
    let there = |script: &str| format!("cd {}\n{script}", outside.display());
    let on_host = |laptop, script: &str| on_host(laptop, &there(script));
    let on_node = |laptop, node: &str, script: &str| on_node(laptop, node, &there(script));
    on_host(
        &laptop,
        "mkdir 'a, b:c'; mount -t tmpfs -o mode=1777 none 'a, b:c'; ln -s 'a, b:c' disk
         mkdir disk/inner; mount -t tmpfs none disk/inner
         echo host | tee disk/file disk/inner/file bound; touch file; mount --bind bound file
         mount -o remount,ro disk/inner; mount --bind -o ro /usr /usr",
    );
    let before = laptop.traces();
    laptop.cluster("create dev --nodes 1 --image image.tar");
    laptop.apply(&pod_with("db", "node-1", &outside.join("disk/data")));
    laptop.await_kubectl("exec db -- mkdir -v /data/row", "row");
    let write = "echo node | tee -a disk/file disk/inner/file /usr/local/bin/installed";
    on_node(&laptop, "dev node-1", write);
    let truncate = format!("shell dev -- truncate -s0 {}/file", outside.display());
    laptop.refused(&truncate, "Read-only");
    assert_eq!(on_node(&laptop, "dev", "stat -Lc %a disk"), "1777\n");
    let look = "cat disk/file disk/inner/file file; ls disk";
    assert_eq!(on_host(&laptop, look), "host\nhost\nhost\nfile\ninner\n");
    assert_eq!(
        on_node(&laptop, "dev server-1", look),
        on_host(&laptop, look)
    );

    // A start must not follow the node's symlink on the host.
    on_node(&laptop, "dev node-1", "ln -sf $PWD/bound /etc/hostname");
    laptop.cluster("stop dev --grace-period 0s");
    assert_eq!(laptop.traces(), before);
    on_host(&laptop, "umount -l file disk/inner disk/");
    laptop.cluster("start dev");
    let look = "cat disk/inner/file /usr/local/bin/installed; ls disk/data";
    assert_eq!(
        on_node(&laptop, "dev node-1", look),
        "host\nnode\nnode\nrow\n"
    );
    assert_eq!(on_host(&laptop, "cat bound"), "host\n");
}

#[test]
fn private_files_work_on_a_root_that_is_an_overlay() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let pod = pod_with("db", "server-1", Path::new("/srv/rows"));
    fs::write(laptop.home().join("pod.json"), pod.to_string()).unwrap();
    let script = r#"
        mkdir upper work root
        mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work none root
        mkdir root/job root/old; cp image.tar pod.json root/job
        touch root/job/pintle root/job/kubectl
        mount --bind "$0" root/job/pintle; mount --bind "$1" root/job/kubectl
        for name in dev proc sys; do mount --rbind /$name root/$name; done
        mount -t tmpfs none root/run
        pivot_root root root/old; cd /job; umount -l /old
        export HOME=/job PATH=/job:$PATH PINTLE_CLUSTER_DIR=/job/clusters
        trap 'pintle cluster delete dev copy >&2' EXIT
        {
            pintle cluster create dev --image image.tar
            kubectl apply --validate=false -f pod.json
            kubectl wait --for condition=Ready pod/db --timeout 60s
            kubectl exec db -- touch /data/first
            pintle cluster clone dev copy
            pintle cluster shell copy -- touch /srv/rows/second
            pintle cluster stop dev
            pintle cluster start dev
        } >&2
        for name in dev copy; do pintle cluster shell $name -- ls -m /srv/rows; done
        test ! -e /srv/rows"#;
    let mut job = laptop.command("unshare");
    job.args(["--mount", "sh", "-ec", script]);
    job.arg(harness::binary("pintle").unwrap());
    job.arg(harness::peers::kubectl().unwrap());
    let printed = result(output(&mut job, DEADLINE * 6).unwrap()).unwrap();
    assert_eq!(printed, "first\nfirst, second\n");
}

#[test]
fn a_cluster_without_private_files_warns_of_a_host_path_and_its_clone_has_a_copy() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create old --private-files=false --image image.tar");
    let warnings = |name: &str, path: &Path| {
        let pod = pod_with(name, "server-1", path);
        fs::write(laptop.home().join("pod.json"), pod.to_string()).unwrap();
        laptop
            .try_kubectl("apply --validate=false --warnings-as-errors -f pod.json")
            .err()
    };
    let rows = laptop.home().join("rows");
    assert!(warnings("db", &rows).unwrap().contains("--private-files"));
    assert_eq!(warnings("own", Path::new("/var/lib/rows")), None);
    laptop.await_kubectl("exec db -- mkdir -v /data/first", "first");
    laptop.await_kubectl("exec own -- mkdir -v /data/own", "own");

    laptop.cluster("clone old new");
    assert_eq!(warnings("another", &rows), None);
    laptop.kubectl("--context old exec db -- mv /data/first /data/of-old");
    laptop.await_kubectl("exec db -- mkdir -v /data/of-new", "of-new");
    assert_eq!(laptop.kubectl("exec db -- ls /data"), "first\nof-new\n");
    assert_eq!(on_node(&laptop, "new", "ls /var/lib/rows"), "own\n");
    laptop.cluster("delete old new");
    assert_eq!(on_host(&laptop, "ls rows"), "of-old\n");
}

#[test]
fn a_clone_writes_through_its_sources_mounts_only_on_request() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    on_host(&laptop, "mkdir rows; touch rows/first");
    laptop.cluster("create old --mount ./rows:/data --mount .:/all");
    on_node(&laptop, "old", "mkdir notes; touch notes/own");

    laptop.cluster("clone old new");
    on_node(&laptop, "new", "mv /data/first /data/of-new");
    laptop.refused("shell new -- rm /all/rows/first", "Read-only");
    assert_eq!(on_node(&laptop, "new", "ls notes"), "own\n");
    assert_eq!(on_host(&laptop, "ls rows"), "first\n");

    laptop.cluster("clone new third --share-mounts");
    laptop.cluster("delete new");
    assert_eq!(on_node(&laptop, "third", "ls /data"), "of-new\n");
    laptop.cluster("delete third");
    laptop.cluster("clone old twin --share-mounts");
    on_node(&laptop, "twin", "touch /data/of-twin");
    assert_eq!(on_node(&laptop, "old", "ls /data"), "first\nof-twin\n");
}

#[test]
fn a_clone_opens_no_store_through_a_nodes_symlink() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create old");
    laptop.cluster("stop old");
    let member = format!(
        "{}/old/nodes/server-1/lib/pintle/store/member",
        laptop.state_dir().display()
    );
    on_host(
        &laptop,
        &format!("mkdir other; ln -s $PWD/other {member}/link"),
    );
    laptop.refused("clone old new", "contains a symlink");
    on_host(
        &laptop,
        &format!("mv {member} moved; ln -s $PWD/moved {member}"),
    );
    laptop.refused("clone old new", "cannot follow the symlink");
}

#[test]
fn no_removal_or_failure_changes_files_through_a_mount() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    on_host(
        &laptop,
        "mkdir -p rows/disk; mount -t tmpfs none rows/disk; touch rows/a rows/disk/b",
    );
    let files = || on_host(&laptop, "find rows -printf '%p %m %s %C@\\n'");
    let before = files();
    let create = "create dev --mount ./rows:/data --mount ./rows:/var/lib/rows";
    laptop.refused(&format!("{create} -- --no-such-flag"), "--no-such-flag");
    laptop.refused(
        &format!("{create} --mount ./rows:/data/new"),
        "inside another mount",
    );

    laptop.cluster(&format!("{create} --mount ./rows:/view:ro --nodes 1"));
    laptop.refused("shell dev -- rm /view/disk/b", "Read-only");
    on_node(&laptop, "dev node-1", "ln -s $PWD/rows /var/lib/link");
    laptop.refused(
        "clone dev new --share-mounts --mount ./rows:/data/new",
        "inside another mount",
    );
    laptop.cluster("node remove dev node-1");
    on_host(
        &laptop,
        "mkdir clusters/dev/mine; mount --bind rows clusters/dev/mine",
    );
    laptop.refused("delete dev", "mount point");
    on_host(&laptop, "umount clusters/dev/mine");
    laptop.cluster("delete dev");
    assert_eq!(files(), before);
    on_host(&laptop, "umount rows/disk");
}

#[test]
fn opt_is_private_when_a_config_file_disables_the_pod_network() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    on_host(
        &laptop,
        "mount --bind -o ro /opt /opt; echo 'disable: [pod-network]' > node.yaml",
    );
    laptop.cluster("create old --private-files=false -- --config node.yaml");
    on_node(
        &laptop,
        "old",
        "mkdir -p /opt/cni/bin; touch /opt/cni/bin/plugin",
    );
    laptop.cluster("clone old new");
    assert_eq!(on_node(&laptop, "new", "ls /opt/cni/bin"), "plugin\n");
}

/// A pod that has a directory of its node at `/data`.
pub(super) fn pod_with(name: &str, node: &str, path: &Path) -> Value {
    let mut pod = web_pod(name, node);
    let host_path = json!({"path": path, "type": "DirectoryOrCreate"});
    pod["spec"]["volumes"] = json!([{"name": "data", "hostPath": host_path}]);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    pod
}

/// Runs a script in the home directory.
pub(super) fn on_host(laptop: &Laptop, script: &str) -> String {
    netns::script(&format!("cd {}\n{script}", laptop.home().display())).unwrap()
}

/// Runs a script in a node's view of the home directory. `node` is a cluster's name, and optionally a node's.
fn on_node(laptop: &Laptop, node: &str, script: &str) -> String {
    let mut shell = laptop.cluster_command(&format!("shell {node} -- sh -ec"));
    shell.arg(format!("cd {}\n{script}", laptop.home().display()));
    result(output(&mut shell, DEADLINE).unwrap()).unwrap()
}
