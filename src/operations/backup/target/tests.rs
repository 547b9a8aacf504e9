use serde_json::json;

use super::*;

#[test]
fn a_machine_with_some_settings_still_inherits_the_encryption() {
    let directory = tempfile::tempdir().unwrap();
    let target = |retention, recipients: &[&str]| Target {
        retention: Some(retention),
        recipients: recipients.iter().map(|it| (*it).to_owned()).collect(),
        ..Target::default()
    };
    target(3, &[]).record(directory.path()).unwrap();
    assert!(
        Target::default()
            .inherit(target(9, &["age1"]), directory.path())
            .unwrap()
    );
    assert_eq!(
        Target::recorded(directory.path()).unwrap(),
        target(3, &["age1"])
    );
}

#[test]
fn a_new_machine_does_not_inherit_the_permission_to_upload_in_plain() {
    let (directory, mut lost) = (tempfile::tempdir().unwrap(), Target::default());
    lost.set_encryption(&[]);
    Target::default().inherit(lost, directory.path()).unwrap();
    assert!(
        Target::recorded(directory.path())
            .unwrap()
            .lacks_encryption_setting()
    );
}

fn target(settings: serde_json::Value) -> Target {
    serde_json::from_value(settings).unwrap()
}

/// A record whose servers have these settings.
fn cluster(settings: &[serde_json::Value]) -> ClusterRecord {
    let text = include_str!("../../../state/cluster_record/record-1.json");
    let mut record: ClusterRecord = serde_json::from_str(text).unwrap();
    let (_, mut server) = record.servers.pop_first().unwrap();
    for (id, settings) in settings.iter().enumerate() {
        server.snapshots = settings.clone();
        record.servers.insert(id.to_string(), server.clone());
    }
    record
}

#[test]
fn the_latest_recipients_spread_and_the_permission_to_do_without_does_not() {
    let of_0_1_3 = json!({"recipients": ["first"]});
    let changed = json!({"recipients": ["second"], "encryptionSerial": 2});
    let plain = json!({"allowsPlain": true, "encryptionSerial": 3});
    let followed = |own: &serde_json::Value, others: &[&serde_json::Value]| {
        let mut own = target(own.clone());
        own.follow_recipients(&cluster(&Vec::from_iter(others.iter().copied().cloned())));
        (own.recipients.concat(), own.allows_plain)
    };
    let encrypted = |key: &str| (key.to_owned(), false);
    assert_eq!(followed(&json!({}), &[&of_0_1_3]), encrypted("first"));
    assert_eq!(followed(&json!({}), &[&plain]), encrypted(""));
    assert_eq!(
        followed(&of_0_1_3, &[&plain, &changed]),
        encrypted("second")
    );
    assert_eq!(followed(&changed, &[&of_0_1_3]), encrypted("second"));
    assert_eq!(followed(&plain, &[&changed]), (String::new(), true));
    let other = json!({"recipients": ["other"]});
    assert_eq!(followed(&of_0_1_3, &[&other]), encrypted("first"));
}

#[test]
fn a_bucket_needs_a_setting_for_encryption_and_a_cluster_that_is_no_copy() {
    let directory = tempfile::tempdir().unwrap();
    let refusal = |recipients: Option<&[String]>, is_copy| {
        let mut own = target(json!({"s3": {"bucket": "backups"}}));
        if let Some(recipients) = recipients {
            own.set_encryption(recipients);
        }
        let mut record = ClusterRecord::default();
        record.is_copy = is_copy;
        let refusal = own.restrict(&record, directory.path());
        assert_eq!(own.has_bucket(), refusal.is_none());
        refusal
    };
    let key = ["age1".to_owned()];
    assert_eq!(refusal(None, false), Some(Refusal::Unencrypted));
    assert_eq!(refusal(Some(&[]), false), None);
    assert_eq!(refusal(Some(&key), false), None);
    assert_eq!(refusal(Some(&key), true), Some(Refusal::Copy));
}

#[test]
fn the_schedule_of_release_0_1_3_is_read_from_its_arguments() {
    let (_, mut server) = cluster(&[json!({})]).servers.pop_first().unwrap();
    let arguments = ["--snapshot-interval=1.5s", "--point-in-time-restore"];
    server.portable_arguments = arguments.map(str::to_owned).into();
    let own = Target::of_server(&server);
    assert_eq!(own.interval, Some(Duration::from_millis(1500)));
    assert_eq!(own.point_in_time_restore, Some(true));
}
