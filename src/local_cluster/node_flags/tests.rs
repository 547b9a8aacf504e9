use super::{Spec, disables_pod_network};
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
