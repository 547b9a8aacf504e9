use super::{Spec, add_to_list, disables_pod_network, merge, paths, sets_manifests};
use crate::local_cluster::state::StateDir;

fn is_disabled(arguments: &str, config: &str) -> bool {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("node.yaml"), config).unwrap();
    let mut spec = Spec::new("10.213.1.0/24".parse().unwrap(), 6451);
    spec.add_node(true).unwrap();
    spec.arguments = arguments.split(' ').map(str::to_owned).collect();
    spec.working_dir = directory.path().to_owned();
    let all = StateDir::new(directory.path()).unwrap();
    disables_pod_network(&all.add(&"dev".parse().unwrap(), spec).unwrap())
}

#[test]
fn a_disabled_pod_network_is_found_in_flags_and_files() {
    assert!(is_disabled("--disable pod-network", ""));
    assert!(is_disabled("--disable=dns,pod-network", ""));
    assert!(is_disabled(
        "--config node.yaml",
        "disable: dns,pod-network"
    ));
    assert!(is_disabled(
        "--config=node.yaml",
        "\u{feff}disable:\r\n- pod-network\r\n"
    ));
    assert!(!is_disabled(
        "--config=node.yaml",
        "disable: dns # not pod-network"
    ));
    assert!(!is_disabled("--enable pod-network", ""));
}

#[test]
fn the_role_flags_of_a_node_add_to_those_of_the_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let own = directory.path().join("own.yaml");
    let text = "etcd-arg: [snapshot-count=5, max-learners=1]\nkubelet-arg: max-pods=50\ndisable: dns\nlog-level: info";
    std::fs::write(&own, text).unwrap();
    std::fs::write(directory.path().join("all.yaml"), "kubelet-arg: v=2").unwrap();
    let arguments = [
        "--etcd-arg=max-learners=8",
        "--config=all.yaml",
        "--disable=pod-network",
    ];

    let merged = merge(&own, &arguments.map(str::to_owned), directory.path());
    assert_eq!(
        merged.arguments.join(" "),
        "--etcd-arg=snapshot-count=5 --kubelet-arg=max-pods=50 --kubelet-arg=v=2"
    );
    assert_eq!(merged.overridden, ["etcd-arg max-learners", "disable"]);
}

#[test]
fn the_static_pods_of_a_kubelet_config_file_are_found() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    write("all.yaml", "kubelet-arg: config=kubelet.yaml");
    write("kubelet.yaml", "staticPodPath: '/srv/pods' # not /srv/old");
    let mut spec = Spec::new("10.213.1.0/24".parse().unwrap(), 6451);
    let node = spec.add_node(true).unwrap();
    spec.working_dir = directory.path().to_owned();
    assert!(!sets_manifests(&spec, &node));

    spec.arguments.push("--config=all.yaml".to_owned());
    assert!(sets_manifests(&spec, &node));
    assert!(paths(&spec, &node).contains(&"/srv/pods".into()));
    assert!(!paths(&spec, &node).contains(&"/srv/old".into()));
}

#[test]
fn a_built_in_flag_keeps_the_list_in_the_clusters_config_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "etcd-arg: [snapshot-count=5, max-learners=1]").unwrap();
    let mut spec = Spec::new("10.213.1.0/24".parse().unwrap(), 6451);
    spec.add_node(true).unwrap();
    spec.arguments = vec![format!("--config={}", file.path().display())];
    assert_eq!(
        add_to_list(&spec, &spec.nodes[0], "etcd-arg", "max-learners=8"),
        ["--etcd-arg=snapshot-count=5", "--etcd-arg=max-learners=8"]
    );
}
