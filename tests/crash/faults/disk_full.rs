//! A full disk: writes fail with a clear error, reads continue, and the member recovers once space is freed.

use std::process::Command;
use std::time::Duration;

use harness::{Options, Server, eventually, eventually_async};
use tonic::{Code, Status};

use super::small_disk::SmallDisk;
use super::{checkpointed, serves};
use crate::client::Client;
use crate::copy::copy_dir;

/// The timeout for the server to detect freed space.
const NOTICE_LIMIT: Duration = Duration::from_secs(120);
const VALUE_BYTES: usize = 512 * 1024;

/// Puts distinct keys until one is rejected. Returns the number of successful puts and the error.
async fn put_until_rejected(client: &mut Client, name: &str) -> (usize, Status) {
    for number in 0.. {
        let value = vec![number as u8; VALUE_BYTES];
        if let Err(status) = client.put(format!("{name}{number:04}"), value, 0).await {
            return (number, status);
        }
    }
    unreachable!("the disk is never full")
}

async fn check(client: &mut Client, name: &str, count: usize) {
    for number in 0..count {
        let found = client.get(&format!("{name}{number:04}")).await.unwrap();
        let value = found
            .unwrap_or_else(|| panic!("{name}{number:04} is lost"))
            .value;
        assert!(
            value == vec![number as u8; VALUE_BYTES],
            "{name}{number:04} is wrong"
        );
    }
}

/// Retries a write until the server accepts it, with a timeout.
async fn write_again(client: &mut Client, server: &Server) {
    let taken = eventually_async(NOTICE_LIMIT, async || {
        let result = client.put("small", "again", 0).await;
        if let Err(status) = &result {
            assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
        }
        result.is_ok()
    });
    assert!(taken.await, "{}", server.log());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_rejects_writes_until_space_is_freed() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server());
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    client.put("small", "before", 0).await.unwrap();

    disk.fill();
    let (written, status) = put_until_rejected(&mut client, "first").await;
    // The WAL is preallocated, so many writes still fit.
    assert!(written > 50, "only {written} were written: {status}");
    assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
    assert_eq!(
        status.message(),
        "etcdserver: mvcc: database space exceeded"
    );
    // Reads continue, and the member keeps running.
    check(&mut client, "first", written).await;
    assert_eq!(client.get("small").await.unwrap().unwrap().value, "before");
    for _ in 0..3 {
        let status = client.put("small", "refused", 0).await.unwrap_err();
        assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
    }
    assert!(server.is_running(), "{}", server.log());

    // A member that is killed now restarts with the same data.
    server.kill();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    check(&mut client, "first", written).await;
    assert_eq!(client.get("small").await.unwrap().unwrap().value, "before");

    disk.free_all();
    write_again(&mut client, &server).await;
    client
        .put("second0000", vec![0; VALUE_BYTES], 0)
        .await
        .unwrap();

    server.stop().unwrap();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    assert_eq!(client.get("small").await.unwrap().unwrap().value, "again");
    check(&mut client, "first", written).await;
    check(&mut client, "second", 1).await;
    assert!(server.is_running());
}

/// Recovery needs no restart.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_member_detects_freed_space() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server());
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    for round in 0..2 {
        disk.fill();
        let (written, status) = put_until_rejected(&mut client, &format!("round{round}-")).await;
        assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
        disk.free_all();
        write_again(&mut client, &server).await;
        check(&mut client, &format!("round{round}-"), written).await;
    }
    server.kill();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    assert_eq!(client.get("small").await.unwrap().unwrap().value, "again");
}

/// A failed checkpoint is retried even without new writes, because only a checkpoint lets the WAL be truncated, and the
/// WAL may be what fills the disk.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_checkpoint_is_retried_without_new_writes() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server()).flags(["--snapshot-count=40"]);
    options.dir = Some(disk.dir.path().to_path_buf());
    let server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    let failures = || server.log().matches("failed to save a snapshot").count();
    let saved = || server.log().matches("saved snapshot").count();
    disk.fill();
    disk.free(10 << 20);
    let (written, _) = put_until_rejected(&mut client, "first").await;
    // It is retried for as long as the disk is full.
    assert!(
        eventually(NOTICE_LIMIT, || failures() > 1),
        "{}",
        server.log()
    );
    assert_eq!(saved(), 0, "{}", server.log());
    disk.free_all();
    assert!(eventually(NOTICE_LIMIT, || saved() > 0), "{}", server.log());
    check(&mut client, "first", written).await;
}

/// A checkpoint that runs out of space halfway does not stop the member, and a later one succeeds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_checkpoint_that_runs_out_of_space_succeeds_later() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server()).flags(["--snapshot-count=40"]);
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    disk.fill();
    disk.free(10 << 20);
    let (written, status) = put_until_rejected(&mut client, "first").await;
    assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
    check(&mut client, "first", written).await;
    let failed = || server.log().contains("failed to save a snapshot");
    assert!(eventually(NOTICE_LIMIT, failed), "{}", server.log());
    // The member also starts and serves reads on a completely full disk.
    disk.fill();
    server.kill();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    check(&mut client, "first", written).await;
    disk.free_all();
    write_again(&mut client, &server).await;
    for number in 0..60 {
        let value = vec![number; VALUE_BYTES];
        client
            .put(format!("second{number:04}"), value, 0)
            .await
            .unwrap();
    }
    let saved = || server.log().contains("saved snapshot");
    assert!(eventually(NOTICE_LIMIT, saved), "{}", server.log());
    server.stop().unwrap();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    check(&mut client, "first", written).await;
    check(&mut client, "second", 60).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_needs_no_space_at_the_member() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server()).flags(["--snapshot-count=10"]);
    options.dir = Some(disk.dir.path().to_path_buf());
    let server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    for number in 0..12 {
        let value = vec![number; VALUE_BYTES];
        client.put(format!("key{number}"), value, 0).await.unwrap();
    }
    harness::wait_until(|| server.log().contains("saved snapshot"));
    disk.fill();
    let file = disk.dir.path().join("backup.db");
    let mut save = Command::new(harness::binary("etcdctl").unwrap());
    save.args(["--endpoints", &server.endpoint(), "snapshot", "save"]);
    harness::succeed(save.arg(&file), harness::DEADLINE);
    assert_eq!(store::snapshot::status(&file).unwrap().total_key, 12);
}

/// The backend writes while it opens, and has reserved space for that.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_a_checkpoint_restarts_repeatedly_on_a_full_disk() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server()).flags(["--snapshot-count=10"]);
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    for number in 0..12 {
        let value = vec![number; VALUE_BYTES];
        client
            .put(format!("first{number:04}"), value, 0)
            .await
            .unwrap();
    }
    let saved = || server.log().contains("saved snapshot");
    assert!(eventually(NOTICE_LIMIT, saved), "{}", server.log());
    for _ in 0..3 {
        server.kill();
        disk.fill();
        server.restart().unwrap();
        let mut client = Client::connect(&server.client_url()).await.unwrap();
        check(&mut client, "first", 12).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_system_that_reports_no_size_is_not_full() {
    let disk = SmallDisk::of_size(0);
    let mut options = Options::new(disk.server());
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = checkpointed(options).await;
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    serves(&mut client, "again").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sparse_copy_starts_on_a_disk_that_has_filled_up_since() {
    let original = checkpointed(Options::new(harness::binary("etcd").unwrap())).await;
    let disk = SmallDisk::mount();
    copy_dir(&original.data_dir(), &disk.data()).unwrap();
    let mut options = Options::new(disk.server());
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    disk.fill();
    // More than what is left of the last block that the copy has written.
    let value = vec![1; VALUE_BYTES];
    client.put("large", value.clone(), 0).await.unwrap();
    server.kill();
    disk.fill();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    assert!(client.get("large").await.unwrap().unwrap().value == value);
}
