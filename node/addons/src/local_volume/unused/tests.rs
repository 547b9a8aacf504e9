use super::*;

#[test]
fn only_a_missing_or_used_directory_is_known_to_have_its_disk() {
    let root = tempfile::tempdir().unwrap();
    let (volumes, link) = (root.path().join("volumes"), root.path().join("link"));
    std::os::unix::fs::symlink(&volumes, &link).unwrap();
    assert!(!may_be_unmounted(&volumes));
    assert!(may_be_unmounted(&link));
    fs::create_dir(&volumes).unwrap();
    assert!(may_be_unmounted(&volumes));
    fs::create_dir(volumes.join("pvc-1")).unwrap();
    assert!(!may_be_unmounted(&link));
}

#[test]
fn only_a_report_without_types_is_of_the_release() {
    let released = r#"{"directory":"/v","capacity":1,"volumes":{}}"#;
    let later = r#"{"directory":"/v","capacity":1,"supportsTypes":true,"volumes":{}}"#;
    assert!(has_legacy_report(|_| Some(released.to_owned())));
    assert!(!has_legacy_report(|_| Some(later.to_owned())));
    assert!(!has_legacy_report(|_| None));
}
