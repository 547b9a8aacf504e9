use clap::{Args as _, FromArgMatches as _};

use super::*;

/// The record after a start with these flags.
fn start(data_dir: &Path, flags: &str) -> Target {
    let command = PolicyFlags::augment_args(clap::Command::new("up").no_binary_name(true));
    let matches = command.try_get_matches_from(flags.split_whitespace());
    let flags = PolicyFlags::from_arg_matches(&matches.unwrap()).unwrap();
    flags.record(data_dir).unwrap();
    Target::recorded(data_dir).unwrap()
}

#[test]
fn settings_last_until_a_flag_changes_them() {
    let dir = tempfile::tempdir().unwrap();
    let key = age::x25519::Identity::generate().to_public().to_string();
    let flags = format!("--snapshot-retention 20 --snapshot-recipient {key} --s3-bucket kept");
    let first = start(dir.path(), &flags);
    assert_eq!(first.retention, Some(20));
    assert_eq!(first.recipients, [key]);
    assert_eq!(start(dir.path(), ""), first);

    let local = start(dir.path(), "--no-snapshot-upload --snapshot-retention 2");
    assert_ne!(local.s3, first.s3);
    assert_eq!(local.recipients, first.recipients);

    let plain = start(dir.path(), "--no-snapshot-encryption");
    assert!(plain.allows_plain && plain.recipients.is_empty());
    assert!(plain.encryption_serial > first.encryption_serial);
    assert_eq!(start(dir.path(), ""), plain);
    assert_eq!(start(dir.path(), "--no-snapshot-encryption"), plain);
}

#[test]
fn the_schedule_lasts_until_a_flag_changes_it() {
    let dir = tempfile::tempdir().unwrap();
    start(dir.path(), "--snapshot-interval 1h --point-in-time-restore");
    let bare = start(dir.path(), "");
    assert_eq!(bare.interval, Some(Duration::from_secs(3600)));
    assert_eq!(bare.point_in_time_restore, Some(true));
    start(dir.path(), "--point-in-time-restore=false");
    assert_eq!(start(dir.path(), "").point_in_time_restore, Some(false));
}

#[test]
fn a_bucket_alone_keeps_the_other_s3_settings_and_another_endpoint_does_not() {
    let dir = tempfile::tempdir().unwrap();
    let fresh = |flags: &str| start(tempfile::tempdir().unwrap().path(), flags);
    let rest = "--s3-endpoint own.test --s3-prefix site --s3-credentials-file /keys";
    start(dir.path(), &format!("--s3-bucket first {rest}"));
    assert_eq!(
        start(dir.path(), "--s3-bucket second"),
        fresh(&format!("--s3-bucket second {rest}"))
    );
    let moved = "--s3-bucket second --s3-endpoint other.test";
    assert_eq!(start(dir.path(), moved), fresh(moved));
}

#[test]
fn the_directory_lasts_with_the_bucket_whose_retention_it_implies() {
    let dir = tempfile::tempdir().unwrap();
    let first = start(dir.path(), "--snapshot-dir /elsewhere --s3-bucket kept");
    assert_eq!(start(dir.path(), ""), first);
}
