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
