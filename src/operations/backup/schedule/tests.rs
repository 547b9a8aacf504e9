use clap::{Args as _, FromArgMatches as _};

use super::*;
use crate::operations::backup::file::tests::manifest;
use crate::operations::backup::s3::mock;

/// Uploads a snapshot to a bucket with eight of an earlier start, where the first deletion fails. Returns how many
/// the bucket holds after the second attempt.
async fn kept_in_bucket(retention: Option<u16>) -> usize {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path();
    let (endpoint, bucket) = mock::start();
    let credentials = data_dir.join("credentials");
    fs::write(&credentials, mock::CREDENTIALS).unwrap();
    let matches = ScheduleFlags::augment_args(clap::Command::new("up")).get_matches_from([
        "up",
        "--s3-bucket=backups",
        &format!("--s3-endpoint={endpoint}"),
        &format!("--s3-credentials-file={}", credentials.display()),
    ]);
    let flags = ScheduleFlags::from_arg_matches(&matches).unwrap();
    let snapshot = |hours| {
        let mut manifest = manifest();
        manifest.kind = Kind::Scheduled;
        manifest.created += SignedDuration::from_hours(hours);
        let path = data_dir.join("snapshot");
        Local { path, manifest }
    };
    fs::create_dir_all(data_dir.join("store/member")).unwrap();
    let mut earlier = Ledger::open(data_dir, &[], 0).unwrap();
    for hours in 0..8 {
        let name = snapshot(hours).manifest.name();
        bucket.lock().objects.insert(name.to_string(), Vec::new());
        earlier.add(name, 8);
    }
    earlier.save().unwrap();

    let mut schedule = Schedule {
        flags: &flags,
        target: Target {
            retention,
            ..flags.policy.target.clone()
        },
        refusal: None,
        retention: retention.map_or(DEFAULT_RETENTION, usize::from),
        data_dir,
        store: apiserver::storage::route::to_own(tonic::service::Routes::default()),
        archived: 0,
        uploaded: None,
        has_reached_s3: false,
        taken: watch::Sender::default(),
    };
    let mut ledger = Ledger::open(data_dir, &[], 0).unwrap();
    let newest = snapshot(8);
    fs::write(&newest.path, "content").unwrap();
    ledger.add(newest.manifest.name(), schedule.retention);
    bucket.lock().failing = ("DELETE", usize::MAX);
    bucket.lock().failure = Some((403, "AccessDenied"));
    schedule
        .sync_bucket(Some(&newest), &ledger)
        .await
        .unwrap_err();
    bucket.lock().failing.1 = 0;
    schedule.sync_bucket(Some(&newest), &ledger).await.unwrap();
    bucket.lock().objects.len()
}

#[tokio::test]
async fn the_bucket_implies_a_retention_unless_one_is_recorded() {
    assert_eq!(kept_in_bucket(None).await, 8);
    assert_eq!(kept_in_bucket(Some(2)).await, 2);
}
