use super::*;

#[test]
fn the_retention_lasts_until_the_flag_changes_it() {
    let dir = tempfile::tempdir().unwrap();
    let start = |volume_trash_retention| {
        let flags = VolumeFlags {
            volume_trash_retention,
        };
        flags.settle_retention(dir.path()).ok()
    };
    assert_eq!(start(None), Some(DEFAULT_RETENTION));
    fs::write(dir.path().join(TRASH_RETENTION), "damaged").unwrap();
    assert_eq!(start(None), None);
    for days in [30, 1, 0] {
        let retention = Some(Duration::from_secs(days * 24 * 60 * 60));
        assert_eq!(start(retention), retention);
        assert_eq!(start(None), retention);
    }
}

#[test]
fn a_record_of_version_1_is_read_and_a_newer_one_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("pintle.trash-retention");
    let flags = VolumeFlags {
        volume_trash_retention: None,
    };
    let record = r#"{"version":1,"retention":{"secs":90,"nanos":0}}"#;
    fs::write(&path, record).unwrap();
    let retention = flags.settle_retention(dir.path()).unwrap();
    assert_eq!(retention, Duration::from_secs(90));

    fs::write(&path, record.replace(":1,", ":2,")).unwrap();
    let error = flags.settle_retention(dir.path()).unwrap_err();
    assert!(format!("{error:#}").ends_with("its version 2 is unknown"));
}
