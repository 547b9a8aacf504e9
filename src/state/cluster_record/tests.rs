use super::*;

const VERSION_1: &str = include_str!("record-1.json");

fn record() -> ClusterRecord {
    serde_json::from_str(VERSION_1).unwrap()
}

#[test]
fn version_1_is_rewritten_with_the_fields_of_later_releases() {
    assert_eq!(
        serde_json::json!(record()),
        serde_json::from_str::<Value>(VERSION_1).unwrap()
    );
}

#[test]
fn a_restored_record_has_a_new_epoch_and_the_newest_volumes() {
    let mut present = record();
    present.epoch = 1 << 40;
    present.volumes.get_mut("pvc-a").unwrap().generation = 3;
    let restored = record().succeeding(Some(&present));
    assert_eq!(
        (restored.epoch, restored.volumes["pvc-a"].generation),
        ((1 << 40) + 1, 3)
    );
    let restored = present.succeeding(Some(&record()));
    assert_eq!(
        (restored.epoch, restored.volumes["pvc-a"].generation),
        ((1 << 40) + 1, 3)
    );
}

#[test]
fn the_epoch_of_a_restored_copy_never_becomes_the_originals() {
    let copy = record().succeeding(None);
    let mut original = record();
    original.epoch = 1 << 40;
    original.raise_epoch();
    assert!(copy.has_had(record().epoch) && original.has_had(1 << 40));
    assert!(copy.epoch < original.epoch && !original.has_had(copy.epoch));
}

#[test]
fn a_server_with_a_withdrawn_key_is_a_problem() {
    let mut record = record();
    assert_eq!(record.key_problems(false), [""; 0]);
    let mut late = record.servers["8e9e05c52164694d"].clone();
    late.name = "late".to_owned();
    late.keys = serde_json::from_str(r#"{"encrypting": ["bb"], "decrypting": ["bb"]}"#).unwrap();
    record.servers.insert("1".to_owned(), late);
    let problems = record.key_problems(false);
    assert_eq!(problems.len(), 1);
    assert!(problems[0].starts_with("server late cannot read the Secrets that server one writes"));
}

#[test]
fn the_protections_of_a_server_of_0_1_3_survive_a_restore() {
    let mut record = record();
    let server = record.servers.values_mut().next().unwrap();
    let arguments = "--kube-apiserver-arg anonymous-auth=false --no-node --kube-apiserver-arg=--audit-log-path=/log";
    server.arguments = arguments.split(' ').map(str::to_owned).collect();
    for (name, value) in [
        ("enable-admission-plugins", "AlwaysPullImages"),
        ("encryption-provider-config", "FILE"),
    ] {
        server
            .shared_flags
            .insert(format!("--kube-apiserver-arg={name}"), value.to_owned());
    }
    let mut restored = ClusterRecord::default().succeeding(Some(&record));
    restored.servers.clear();
    let expected = serde_json::json!({"apiServer": {
        "anonymous-auth": "false",
        "audit-log-path": "/log",
        "enable-admission-plugins": "AlwaysPullImages",
        "encryption-provider-config": null,
    }});
    assert_eq!(serde_json::json!(restored.protections()), expected);
}

#[test]
fn the_config_file_of_a_server_of_0_1_3_is_read_or_asked_for() {
    let directory = tempfile::tempdir().unwrap();
    let config = directory.path().join("config.yaml");
    let mut record = record();
    let server = record.servers.values_mut().next().unwrap();
    server.arguments = vec![format!("--config={}", config.display())];
    let refusal = record
        .protections()
        .with_configs(false)
        .unwrap_err()
        .to_string();
    assert!(
        refusal.contains("config.yaml, which does not exist"),
        "{refusal}"
    );
    assert_eq!(
        record.protections().with_configs(true).unwrap(),
        Default::default()
    );

    std::fs::write(config, "kube-apiserver-arg: [anonymous-auth=false, v=2]").unwrap();
    let read = record.protections().with_configs(false).unwrap();
    assert_eq!(Vec::from_iter(read.kept_names()), ["anonymous-auth"]);
}
