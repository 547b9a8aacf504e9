//! Deleting and compacting keys returns their disk space, also on a full disk.

use std::process::Command;

use bytes::Bytes;
use harness::{Options, Server, wait_for_async};
use proto::etcdserverpb as pb;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use tonic::Code;

use super::small_disk::SmallDisk;
use super::start;
use crate::client::{Client, revision};

const MIB: i64 = 1 << 20;

/// One MiB that does not compress.
fn value() -> Bytes {
    let mut value = vec![0; MIB as usize];
    StdRng::seed_from_u64(1).fill(&mut value[..]);
    value.into()
}

/// Puts up to `count` values, and returns how many were accepted.
async fn fill(client: &mut Client, prefix: &str, count: usize) -> usize {
    let value = value();
    for number in 0..count {
        if let Err(status) = client
            .put(format!("{prefix}/{number}"), value.clone(), 0)
            .await
        {
            assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
            return number;
        }
    }
    count
}

async fn delete_and_compact(client: &mut Client, prefix: &str) {
    let request = pb::DeleteRangeRequest {
        key: format!("{prefix}/").into(),
        range_end: format!("{prefix}0").into(),
        prev_kv: false,
    };
    let deleted = client.kv.delete_range(request).await.unwrap().into_inner();
    let request = pb::CompactionRequest {
        revision: revision(deleted.header),
        physical: true,
    };
    client.kv.compact(request).await.unwrap();
}

async fn defragment(client: &mut Client) {
    client
        .maintenance
        .defragment(pb::DefragmentRequest {})
        .await
        .unwrap();
}

async fn db_size(client: &mut Client) -> i64 {
    let status = client.maintenance.status(pb::StatusRequest {}).await;
    status.unwrap().get_ref().db_size
}

fn extents_size(server: &Server) -> u64 {
    server
        .data_dir()
        .join("member/sled/extents")
        .metadata()
        .unwrap()
        .len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quiet_store_returns_space_after_a_compaction() {
    let (_server, mut client) = start(&["--snapshot-count=20"]).await;
    assert_eq!(fill(&mut client, "old", 20).await, 20);
    delete_and_compact(&mut client, "old").await;
    wait_for_async(
        "the size to fall",
        async || db_size(&mut client).await,
        |size| *size < 4 * MIB,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_defrag_commands_return_even_a_little_space() {
    let (mut server, mut client) = start(&[]).await;
    client.put("kept", "value", 0).await.unwrap();
    for is_online in [true, false] {
        assert_eq!(fill(&mut client, "old", 3).await, 3);
        defragment(&mut client).await;
        delete_and_compact(&mut client, "old").await;
        assert!(extents_size(&server) > 0);
        if is_online {
            defragment(&mut client).await;
        } else {
            server.stop().unwrap();
            let mut command = Command::new(harness::binary("etcdutl").unwrap());
            harness::succeed(
                command
                    .args(["defrag", "--data-dir"])
                    .arg(server.data_dir()),
                harness::DEADLINE,
            );
        }
        assert_eq!(extents_size(&server), 0, "online: {is_online}");
    }
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    assert_eq!(client.all().await.unwrap().1.len(), 1);
}

/// The newest keys are only in the WAL, and need space in the checkpoint before that of the old ones returns.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_old_keys_frees_a_disk_without_a_free_byte() {
    let disk = SmallDisk::mount();
    let mut options = Options::new(disk.server());
    options.dir = Some(disk.dir.path().to_path_buf());
    let mut server = Server::start_with(options).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    assert_eq!(fill(&mut client, "old", 80).await, 80);
    defragment(&mut client).await;
    disk.fill();
    let written = fill(&mut client, "new", 200).await;
    assert!(written < 200);

    // This replays more than is kept in memory.
    server.kill();
    server.restart().unwrap();
    disk.fill();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    delete_and_compact(&mut client, "old").await;
    wait_for_async(
        "the size to fall",
        async || db_size(&mut client).await,
        |size| *size < 70 * MIB,
    )
    .await;
    wait_for_async(
        "a put",
        async || client.put("small", "again", 0).await,
        Result::is_ok,
    )
    .await
    .unwrap();
    let value = value();
    for number in 0..written {
        let found = client.get(&format!("new/{number}")).await.unwrap().unwrap();
        assert!(found.value == value, "key {number} is wrong");
    }
}
