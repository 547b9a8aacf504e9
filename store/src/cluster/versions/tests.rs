use super::*;

#[test]
fn versions_are_read_as_etcd_reads_them() {
    let read = |text| Version::parse(text).map(|version| version.to_string());
    for (text, version) in [
        ("3.6", "3.6.0"),
        ("3.6.5", "3.6.0"),
        ("3.6.5-rc.1+git", "3.6.0"),
    ] {
        assert_eq!(read(text).as_deref(), Some(version), "{text}");
    }
    for text in [
        "", "x", "3", "3.", "3.6.", "3.x", "3.6.x", "3.6.0.1", "-3.6", "3.6-rc",
    ] {
        assert_eq!(read(text), None, "{text}");
    }
}

#[test]
fn a_downgrade_targets_the_previous_minor_version() {
    let mut versions = Versions::default();
    let [below, far] = ["3.6", "3.5"].map(|text| Version::parse(text).unwrap());
    assert_eq!(
        versions.validate_downgrade(far),
        Err(DowngradeError::Target)
    );
    assert_eq!(versions.validate_downgrade(below), Ok(()));
    assert_eq!(versions.next(), None);
    versions.target = Some(below);
    assert_eq!(versions.next(), Some(below));
    assert_eq!(
        versions.validate_downgrade(below),
        Err(DowngradeError::InProgress)
    );
    versions.cluster = below;
    assert_eq!(
        (versions.next(), versions.cluster.short()),
        (None, "3.6".to_owned())
    );
    versions.target = None;
    assert_eq!(versions.next(), Some(Version::own()));
}
