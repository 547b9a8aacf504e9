//! What happens to a cluster on a laptop: a deleted Node, a full disk, a removed binary, and a new release.

use std::fs;
use std::path::Path;

use harness::machines::result;
use harness::{DEADLINE, output};
use serde_json::json;

use super::NODE_NAMES;
use super::files::{on_host, pod_with};
use crate::laptop::{Laptop, web_pod};

#[test]
fn start_brings_back_deleted_nodes_with_their_data() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev --nodes 1 --image image.tar");
    run_database(&laptop, "db");
    laptop.await_kubectl("exec db -- mkdir -v /data/row", "row");
    for (is_stopped, reader) in [(false, "first"), (true, "second")] {
        laptop.kubectl("delete node node-1 server-1");
        if is_stopped {
            laptop.cluster("stop dev");
        }
        laptop.cluster("start dev --timeout 90s");
        assert_eq!(laptop.kubectl(NODE_NAMES), "node-1 server-1");
        run_database(&laptop, reader);
        laptop.await_kubectl(&format!("exec {reader} -- ls /data"), "row");
    }
    assert_eq!(
        on_host(&laptop, "find clusters -maxdepth 5 -name join.kubeconfig"),
        ""
    );
}

#[test]
fn create_names_a_full_disk_and_stop_and_delete_need_no_space() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    on_host(
        &laptop,
        "mkdir clusters; mount -t tmpfs -o size=600m none clusters",
    );
    let before = laptop.traces();
    let created = output(&mut laptop.cluster_command("create dev"), DEADLINE * 2).unwrap();
    let remarks = String::from_utf8_lossy(&created.stderr);
    assert!(created.status.success(), "{remarks}");
    assert!(remarks.contains("MiB free"), "{remarks}");
    laptop.kubectl("create configmap needs-no-pod");
    laptop.cluster("delete dev");

    laptop.cluster("create dev --nodes 1 -- --kubelet-arg=eviction-hard=nodefs.available<1Mi");
    let fill = || on_host(&laptop, "cat /dev/zero >> clusters/.filler || true");
    for command in ["node stop dev node-1", "stop dev"] {
        fill();
        laptop.cluster(command);
    }
    assert_eq!(laptop.traces(), before);
    assert!(
        laptop
            .cluster("start dev --resume")
            .contains("stays stopped")
    );
    fill();
    laptop.refused("start dev", "No space left");
    on_host(&laptop, "rm clusters/.filler");
    laptop.cluster("start dev");
    fill();
    laptop.cluster("delete dev");
    assert_eq!(laptop.traces(), before);
    on_host(&laptop, "test ! -e clusters/dev; umount clusters");
}

#[test]
fn a_clone_needs_room_for_volumes_and_files() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    on_host(
        &laptop,
        "mkdir clusters; mount -t tmpfs -o size=1000m none clusters",
    );
    laptop.cluster("create dev");
    laptop.cluster("stop dev");
    for name in ["pintle/volumes/pvc-1", "data"] {
        let directory = format!("clusters/dev/nodes/server-1/lib/{name}");
        on_host(
            &laptop,
            &format!("mkdir -p {directory}; fallocate -l 400M {directory}/rows"),
        );
        laptop.refused("clone dev copy", "too little room");
        assert_eq!(laptop.list().len(), 1);
        on_host(&laptop, &format!("truncate -s 1M {directory}/rows"));
    }
    laptop.cluster("clone dev copy");
    laptop.cluster("delete copy");
    laptop.cluster("delete dev");
    on_host(&laptop, "umount clusters");
}

#[test]
fn removing_a_node_names_the_volumes_in_its_trash() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev --nodes 1");
    laptop.cluster("node stop dev node-1");
    on_host(
        &laptop,
        "mkdir -p clusters/dev/nodes/node-1/lib/pintle/volumes/.trash/pvc-1@20260101T000000.000Z",
    );
    let mut remove = laptop.cluster_command("node remove dev node-1");
    let removed = output(&mut remove, DEADLINE * 2).unwrap();
    let remarks = String::from_utf8_lossy(&removed.stderr);
    assert!(removed.status.success(), "{remarks}");
    assert!(remarks.contains("pvc-1 in the trash"), "{remarks}");
}

#[test]
fn a_node_with_volumes_behind_a_symlink_is_removed_only_on_request() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev --nodes 1 --image image.tar");
    run_database(&laptop, "db");
    laptop.await_kubectl("exec db -- mkdir -v /data/row", "row");
    laptop.cluster("node stop dev node-1");
    on_host(
        &laptop,
        "cd clusters/dev/nodes/node-1/lib; mv pintle/volumes moved; ln -s /var/lib/moved pintle/volumes",
    );
    laptop.refused("node remove dev node-1", "--delete-volumes");
    on_host(
        &laptop,
        "test -f clusters/dev/nodes/node-1/lib/moved/*/volume.json",
    );
    laptop.cluster("node remove dev node-1 --delete-volumes");
    assert_eq!(laptop.kubectl(NODE_NAMES), "server-1");
}

#[test]
fn a_renamed_context_follows_its_cluster() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    laptop.cluster("create dev");
    laptop.kubectl("config rename-context dev mine");
    laptop.kubectl("config unset current-context");
    for command in ["start dev", "edit dev --api-port 7001"] {
        laptop.cluster(command);
        assert_eq!(laptop.kubectl("config get-contexts -o name"), "mine\n");
        assert_eq!(laptop.kubectl(NODE_NAMES), "server-1");
    }
}

#[test]
fn nodes_outlive_the_binary_that_started_them() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let binary = laptop.home().join("target/pintle");
    fs::create_dir(laptop.home().join("target")).unwrap();
    fs::copy(harness::binary("pintle").unwrap(), &binary).unwrap();
    cluster_with(&laptop, &binary, "create dev");
    on_host(&laptop, "rm target/pintle; cp /bin/false target/pintle");
    laptop.cluster("load dev image.tar");
    on_host(&laptop, "rm -r target");
    laptop.cluster("shell dev -- systemctl restart pintle");
    laptop.cluster("start dev");
    laptop.apply(&web_pod("web", "server-1"));
    laptop.await_kubectl("exec web -- hostname", "web");
}

#[test]
fn a_local_cluster_of_the_last_release_starts_with_its_data() {
    let Some(released) = harness::released_binary() else {
        return;
    };
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let before = laptop.traces();
    let has_data = || laptop.await_kubectl("exec db -- ls /data", "row");
    cluster_with(&laptop, &released, "create dev --nodes 1 --image image.tar");
    run_database(&laptop, "db");
    laptop.apply(&pod_with("shared", "node-1", &laptop.home().join("shared")));
    laptop.await_kubectl("exec db -- mkdir -v /data/row", "row");
    laptop.await_kubectl("exec shared -- mkdir -v /data/first", "first");

    let checked = output(
        laptop
            .command(harness::binary("pintle").unwrap())
            .args(["upgrade", "--check"]),
        DEADLINE,
    )
    .unwrap();
    let listed = String::from_utf8_lossy(&checked.stdout);
    assert!(
        !checked.status.success() && listed.contains("/shared stays in their node"),
        "{checked:?}"
    );

    // Its nodes and its relay still run the released binary.
    for command in [
        "start dev",
        "load dev image.tar",
        "node add dev",
        "node remove dev node-2",
    ] {
        laptop.cluster(command);
    }
    has_data();
    laptop.cluster("clone dev copy");
    has_data();
    laptop.cluster("delete copy");

    cluster_with(&laptop, &released, "stop dev");
    laptop.cluster("start dev");
    has_data();
    laptop.await_kubectl("exec shared -- mv -v /data/first /data/second", "second");
    assert_eq!(on_host(&laptop, "ls shared"), "first\n");

    laptop.cluster("stop dev");
    cluster_with(&laptop, &released, "start dev");
    has_data();
    laptop.await_kubectl("exec shared -- ls /data", "second");
    laptop.cluster("delete dev");
    assert_eq!(laptop.traces(), before);
}

/// Starts a pod on `node-1` that has the claim `rows` at `/data`.
fn run_database(laptop: &Laptop, name: &str) {
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "rows"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}},
    }));
    let mut pod = web_pod(name, "node-1");
    pod["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "rows"}}]);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    laptop.apply(&pod);
}

/// Runs `pintle cluster` of another binary.
fn cluster_with(laptop: &Laptop, binary: &Path, arguments: &str) {
    let mut command = laptop.command(binary);
    command.arg("cluster").args(arguments.split(' '));
    result(output(&mut command, DEADLINE * 2).unwrap()).unwrap();
}
