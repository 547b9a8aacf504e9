//! Faults of a single member's environment, one module per kind.

mod clients;
mod directories;
mod disk_full;
mod foreign_files;
mod other_etcd;
mod signals;
mod slow_watch;
mod small_disk;
mod space;
mod supervisor;

use std::time::Duration;

use harness::{Options, Server, eventually};

use crate::client::Client;

/// Our server with these flags, and a client of it.
async fn start(flags: &[&str]) -> (Server, Client) {
    let binary = harness::binary("etcd").unwrap();
    let server = Server::start_with(Options::new(binary).flags(flags.iter().copied())).unwrap();
    let client = Client::connect(&server.client_url()).await.unwrap();
    (server, client)
}

/// A stopped server that has a checkpoint, and the key `alive` with the value `kept`.
async fn checkpointed(options: Options) -> Server {
    let mut server = Server::start_with(options.flags(["--snapshot-count=5"])).unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    for _ in 0..6 {
        serves(&mut client, "kept").await;
    }
    let saved = || server.log().contains("saved snapshot");
    assert!(
        eventually(Duration::from_secs(60), saved),
        "{}",
        server.log()
    );
    server.stop().unwrap();
    server
}

/// Checks that a running server has the data of [`checkpointed`].
async fn has_its_data(server: &Server) {
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    assert_eq!(client.get("alive").await.unwrap().unwrap().value, "kept");
}

/// Checks that the server can write and read a key.
async fn serves(client: &mut Client, value: &str) {
    client.put("alive", value.to_owned(), 0).await.unwrap();
    let found = client.get("alive").await.unwrap().unwrap();
    assert_eq!(found.value, value.as_bytes());
}

/// Checks that the server serves a linearizable read.
async fn serves_reads(client: &mut Client) {
    client.get("alive").await.unwrap();
}
