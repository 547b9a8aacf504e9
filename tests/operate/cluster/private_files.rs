//! Private files and `--mount`. Pods, restarts and clones are in the drills.

use std::fs;

use serde_json::{Value, json};

use super::laptop::Laptop;

#[test]
fn a_node_gets_the_users_files_only_through_its_mounts_and_flags() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let home = laptop.home();
    fs::create_dir(home.join("shared")).unwrap();
    laptop.refused("create dev --mount ./shared:/var/lib", "needs its own");
    laptop.refused("create dev --mount ./clusters/dev/x:/x", "state directory");

    fs::write(home.join("node.yaml"), "disable: [ingress]").unwrap();
    let notes = laptop.outside().join("notes");
    fs::write(&notes, "mine").unwrap();
    let mounts = "--mount ./shared:/var/lib/out --mount ./shared:/var/lib/in:ro";
    laptop.cluster(&format!("create dev {mounts} -- --config node.yaml"));
    assert_eq!(laptop.cluster("shell dev -- ls"), "clusters\nnode.yaml\n");
    laptop.cluster("shell dev -- touch image.tar");
    let shown = notes.display();
    laptop.cluster(&format!("shell dev -- mv {shown} /var/lib/out/moved"));
    laptop.refused("shell dev -- rm /var/lib/in/moved", "Read-only");
    laptop.refused(&format!("shell dev -- ls {shown}"), "No such file");
    laptop.cluster("delete dev");
    assert!(notes.exists());
    assert!(home.join("shared/moved").exists());
}

#[test]
fn a_cluster_of_an_earlier_release_gets_private_files_and_keeps_its_data() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let (home, rows) = (laptop.home(), laptop.home().join("rows"));
    laptop
        .cluster("create dev --private-files=false -- --disable pod-network --snapshot-dir saved");
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "rows"},
        "spec": {"hostPath": {"path": rows}, "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"]},
    }));
    laptop.cluster("shell dev -- mkdir -p rows/first saved /opt/plugin");
    laptop.cluster("stop dev --grace-period 0s");
    let path = laptop.state_dir().join("dev/cluster.json");
    let mut record: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    record.as_object_mut().unwrap().remove("keptPaths").unwrap();
    fs::write(&path, record.to_string()).unwrap();

    let started = laptop.cluster_command("start dev").output().unwrap();
    let said = String::from_utf8_lossy(&started.stderr);
    assert!(started.status.success(), "{said}");
    assert!(said.contains("edit dev --private-files=false"), "{said}");
    laptop.refused("shell dev -- ls image.tar", "No such file");
    laptop.cluster("shell dev -- mv rows/first /opt/plugin saved");
    assert!(rows.join("first").exists());
    assert!(home.join("saved/first").exists() && home.join("saved/plugin").exists());

    laptop.cluster("edit dev --private-files=false --grace-period 0s");
    laptop.cluster("shell dev -- rm image.tar");
    assert!(!home.join("image.tar").exists());
}
