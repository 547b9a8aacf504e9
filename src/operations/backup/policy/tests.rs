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

    start(dir.path(), "--no-snapshot-encryption");
    let plain = Target {
        retention: Some(2),
        ..Target::default()
    };
    assert_eq!(start(dir.path(), ""), plain);
}

#[test]
fn the_directory_lasts_with_the_bucket_whose_retention_it_implies() {
    let dir = tempfile::tempdir().unwrap();
    let first = start(dir.path(), "--snapshot-dir /elsewhere --s3-bucket kept");
    assert_eq!(start(dir.path(), ""), first);
}
