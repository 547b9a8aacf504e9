use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use super::{any_below, data_dir, read};
use crate::local_cluster::state::{Cluster, Spec, StateDir};
use crate::local_cluster::{api, mounts, node_flags};

/// A cluster with private files, whose server has an empty data directory.
fn cluster_in(directory: &Path) -> Cluster {
    let mut spec = Spec::new("10.213.1.0/24".parse().unwrap(), 6451);
    spec.add_node(true).unwrap();
    spec.has_private_files = true;
    let all = StateDir::new(directory).unwrap();
    let cluster = all.add(&"dev".parse().unwrap(), spec).unwrap();
    fs::create_dir_all(cluster.home.data_dir(cluster.first_server())).unwrap();
    cluster
}

#[test]
fn no_symlink_leads_to_files_that_only_the_host_has() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = cluster_in(directory.path());
    let server = cluster.first_server();
    let node_dir = cluster.home.node_dir(server);
    for name in ["ca.crt", "admin.crt", "admin.key", "config.yaml"] {
        fs::write(node_dir.join(name), "disable: pod-network").unwrap();
    }
    let pki = node_dir.join("lib/pintle/pki");
    for target in [node_dir.as_path(), Path::new("../..")] {
        symlink(target, &pki).unwrap();
        let error = api::kubeconfig_of(&cluster, server).unwrap_err();
        assert!(error.to_string().contains("cannot follow"), "{error}");
        fs::remove_file(&pki).unwrap();
    }

    fs::create_dir(&pki).unwrap();
    assert!(data_dir(&cluster, server).is_ok());
    assert!(!any_below(&node_dir).unwrap());
    symlink(node_dir.join("admin.key"), pki.join("sa.key")).unwrap();
    assert!(data_dir(&cluster, server).is_err());
    assert!(any_below(&node_dir).unwrap());

    symlink(&node_dir, node_dir.join("lib/pintle-node")).unwrap();
    assert!(!node_flags::disables_pod_network(&cluster));

    // Only the second symlink of this chain leads out.
    let volumes = node_dir.join("lib/pintle/volumes");
    symlink("../pintle-node", &volumes).unwrap();
    assert_eq!(
        mounts::link_to_hidden_volumes(&cluster, server),
        Some(volumes)
    );
}

#[test]
fn a_symlink_that_means_the_same_on_the_host_is_followed() {
    // The default directory may be one that no node shares, such as `/dev/shm`.
    let directory = tempfile::tempdir_in("/tmp").unwrap();
    let mut cluster = cluster_in(directory.path());
    cluster.spec.has_private_files = false;
    let server = cluster.first_server();
    let data = cluster.home.data_dir(server);
    fs::write(directory.path().join("key"), "shared").unwrap();
    fs::write(data.join("key"), "own").unwrap();
    symlink(directory.path(), data.join("disk")).unwrap();
    symlink(directory.path().join("key"), data.join("absolute")).unwrap();
    symlink("key", data.join("relative")).unwrap();

    let text = |path: &str| read(&cluster, server, path).unwrap();
    assert_eq!(text("pintle/disk/key"), "shared");
    assert_eq!(text("pintle/absolute"), "shared");
    assert_eq!(text("pintle/relative"), "own");
}
