use clap::{Args as _, FromArgMatches as _};
use harness::bucket as mock;
use jiff::SignedDuration;

use super::*;
use crate::operations::backup::file::tests::manifest;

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
    let mut earlier = open_ledger(data_dir, &[], 0).unwrap();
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
        taken: watch::Sender::default(),
    };
    let mut ledger = open_ledger(data_dir, &[], 0).unwrap();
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

#[test]
fn a_store_without_a_ledger_adopts_once_what_fits_its_history() {
    let data_dir = tempfile::tempdir().unwrap();
    let directory = data_dir.path().join(MEMBER_DIRECTORY);
    fs::create_dir_all(&directory).unwrap();
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    let snapshot = |hours, raft_index| {
        let mut manifest = manifest();
        manifest.created = now + SignedDuration::from_hours(hours);
        manifest.store.raft_index = raft_index;
        Local {
            path: "unused".into(),
            manifest,
        }
    };
    let all = [snapshot(-1, 5), snapshot(1, 5), snapshot(2, 50)];
    let held = |ledger: &Ledger| {
        all.each_ref()
            .map(|it| ledger.contains(&it.manifest.name()))
    };
    let mut ledger = open_ledger(data_dir.path(), &all, 10).unwrap();
    let knows_birth = directory.metadata().unwrap().created().is_ok();
    assert_eq!(held(&ledger), [false, knows_birth, false]);
    ledger.add(all[0].manifest.name(), 1);
    ledger.save().unwrap();
    let reopened = open_ledger(data_dir.path(), &all, 100).unwrap();
    assert_eq!(held(&reopened), [true, knows_birth, false]);
}
