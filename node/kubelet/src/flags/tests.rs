#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::time::Duration;

use clap::Parser as _;

use super::file::duration;
use super::{File, Flags};

#[test]
fn flags_override_the_config_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("config.yaml");
    let text = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n\
        clusterDNS: [10.0.0.10]\nclusterDomain: cluster.local\nmaxPods: 20\nunheardOf: 1\n\
        nodeStatusUpdateFrequency: 1m30s\nsystemReserved: {memory: 1Gi}\n";
    std::fs::write(&path, text).unwrap();
    let file = File::read(&path).unwrap();
    let flags = Flags::try_parse_from([
        "kubelet",
        "--hostname-override=N1",
        "--max-pods=30",
        "--register-with-taints=a=b:NoSchedule,c:NoExecute",
        "--node-labels=x=y",
        "--kube-reserved=memory=1Gi",
        "--register-node=false",
    ]);
    let config = flags.unwrap().merge(&file, "machine").unwrap();
    assert_eq!(config.node_name, "n1");
    assert_eq!(config.cluster_dns, ["10.0.0.10"]);
    assert_eq!(config.max_pods, 30);
    assert_eq!(config.taints[0].value.as_deref(), Some("b"));
    assert_eq!(config.taints[1].effect, "NoExecute");
    assert_eq!(config.labels["x"], "y");
    assert_eq!(config.reserved["memory"], "2Gi");
    assert_eq!(config.node_status_update_frequency, Duration::from_secs(90));
    assert!(!config.register_node);
}

#[test]
fn a_section_may_be_empty_and_a_wrong_type_has_a_line() {
    let read = |fields: &str| {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("kind: KubeletConfiguration\n{fields}")).unwrap();
        File::read(file.path()).map_err(|error| error.to_string())
    };
    read("systemReserved:\n#  cpu: 100m\nauthentication:\nmaxPods: 1\nmaxPods: 2\n").unwrap();
    let error = read("maxPods: 1\nsystemReserved:\n  cpu: 1\n").unwrap_err();
    assert!(error.contains("line 4: invalid type"), "{error}");
}

#[test]
fn durations_follow_go_and_zero_means_unset() {
    assert_eq!(
        duration("1500us").unwrap(),
        Some(Duration::from_micros(1500))
    );
    assert_eq!(duration("0s").unwrap(), None);
    let flags = Flags::try_parse_from(["kubelet", "--node-status-update-frequency=0s"]).unwrap();
    let config = flags.merge(&File::default(), "machine").unwrap();
    assert_eq!(config.node_status_update_frequency, Duration::from_secs(10));
}

#[test]
fn errors_name_the_invalid_setting() {
    let flags = Flags::try_parse_from(["kubelet", "--register-with-taints=a=b"]).unwrap();
    let error = flags.merge(&File::default(), "machine").unwrap_err();
    assert_eq!(
        error.to_string(),
        "--register-with-taints: invalid taint spec: a=b"
    );
    assert!(duration("5 minutes").is_err());
    assert!(duration("").is_err());
}
