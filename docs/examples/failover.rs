//! A client that keeps a lease and a watch through failovers, with the `etcd-client` crate.
//!
//! It registers a key under a lease and prints every change below a prefix. The arguments are the members' endpoints.
#![allow(clippy::print_stdout, reason = "the program's output")]

use std::time::Duration;

use etcd_client::{Client, ConnectOptions, Error, GetOptions, PutOptions, WatchOptions};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

const PREFIX: &str = "/services/";
const KEY: &str = "/services/example";
/// In seconds. It must outlast an election and a timeout at every member.
const LEASE_TTL: i64 = 20;
const RENEW_INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than `--grpc-keepalive-min-time` (5 s), or etcd closes the connection.
const PING_INTERVAL: Duration = Duration::from_secs(6);
const BACKOFF: Duration = Duration::from_millis(100);

#[tokio::main]
async fn main() -> Result<(), Error> {
    let endpoints: Vec<String> = std::env::args().skip(1).collect();
    run(&endpoints, &|line| println!("{line}")).await
}

/// Runs until the lease has expired or a request is rejected.
pub(crate) async fn run(endpoints: &[String], print: &dyn Fn(String)) -> Result<(), Error> {
    if endpoints.is_empty() {
        return Err(Error::InvalidArgs("no endpoints".into()));
    }
    let options = ConnectOptions::new()
        .with_connect_timeout(TIMEOUT)
        .with_timeout(TIMEOUT)
        // Only pings tell a hung member from a quiet watch.
        .with_keep_alive(PING_INTERVAL, TIMEOUT)
        .with_keep_alive_while_idle(false)
        // A member that is cut off from its peers ends the watch instead of leaving it silent.
        .with_require_leader(true);
    // A client with several endpoints picks one at random for each request, also one that has just failed.
    let mut clients = Vec::new();
    for endpoint in endpoints {
        clients.push(Client::connect([endpoint], Some(options.clone())).await?);
    }
    tokio::select! {
        result = register(clients.clone(), print) => result,
        result = follow(clients, print) => result,
    }
}

/// Puts the key and keeps its lease alive.
async fn register(mut clients: Vec<Client>, print: &dyn Fn(String)) -> Result<(), Error> {
    // Both requests are safe to repeat: a second lease expires unused, and a second put writes the same value.
    let grant = async |client: &mut Client| client.lease_grant(LEASE_TTL, None).await;
    let lease = retry(&mut clients, print, "grant", grant).await?.id();
    let options = Some(PutOptions::new().with_lease(lease));
    let put = async |client: &mut Client| client.put(KEY, "up", options.clone()).await;
    retry(&mut clients, print, "put", put).await?;
    loop {
        sleep(RENEW_INTERVAL).await;
        // Opening a keep-alive stream renews the lease once. `with_timeout` does not cover the wait for the response.
        let renew = async |client: &mut Client| {
            let renewal = timeout(TIMEOUT, client.lease_keep_alive(lease)).await;
            renewal.map_err(|_| Status::deadline_exceeded("renewal timed out"))?
        };
        retry(&mut clients, print, "renew", renew).await?;
        print(format!("renewed {lease:x}"));
    }
}

/// Lists the prefix and prints each later change once. Lists again if the changes it needs have been compacted.
async fn follow(mut clients: Vec<Client>, print: &dyn Fn(String)) -> Result<(), Error> {
    loop {
        let options = Some(GetOptions::new().with_prefix());
        let list = async |client: &mut Client| client.get(PREFIX, options.clone()).await;
        let list = retry(&mut clients, print, "list", list).await?;
        let mut revision = list.header().map_or(0, |header| header.revision());
        let keys = list.kvs().iter().map(|kv| kv.key().escape_ascii());
        let keys: String = keys.map(|key| format!(" {key}")).collect();
        print(format!("list {revision}{keys}"));
        let resume = async |client: &mut Client| watch(client, &mut revision, print).await;
        retry(&mut clients, print, "watch", resume).await?;
    }
}

/// Prints the changes after `revision`, and advances it. Returns `Ok` if they have been compacted.
async fn watch(
    client: &mut Client,
    revision: &mut i64,
    print: &dyn Fn(String),
) -> Result<(), Error> {
    let options = WatchOptions::new().with_prefix();
    let options = options.with_start_revision(*revision + 1);
    let mut stream = client.watch(PREFIX, Some(options)).await?;
    while let Some(response) = stream.message().await? {
        if response.compact_revision() > 0 {
            return Ok(());
        }
        if response.canceled() {
            return Err(Status::aborted(response.cancel_reason()).into());
        }
        for event in response.events() {
            let Some(kv) = event.kv() else { continue };
            // Not the header's revision, which is ahead of the events while a watch catches up.
            *revision = kv.mod_revision();
            let (kind, key) = (event.event_type().as_str_name(), kv.key().escape_ascii());
            print(format!("{kind} {revision} {key}"));
        }
    }
    Err(Status::unavailable("the watch stream ended").into())
}

/// Calls one member after the other until the call succeeds or is rejected. That member is then the first.
async fn retry<T>(
    clients: &mut [Client],
    print: &dyn Fn(String),
    action: &str,
    mut call: impl AsyncFnMut(&mut Client) -> Result<T, Error>,
) -> Result<T, Error> {
    loop {
        match call(&mut clients[0]).await {
            Err(error) if is_transient(&error) => print(format!("failed to {action}: {error}")),
            result => return result,
        }
        clients.rotate_left(1);
        sleep(BACKOFF).await;
    }
}

fn is_transient(error: &Error) -> bool {
    use Code::{Cancelled, DeadlineExceeded, Internal, Unavailable, Unknown};
    match error {
        // tonic reports its own timeout as `Cancelled`, and a broken connection as `Unknown` or `Internal`.
        Error::GRpcStatus(status) => matches!(
            status.code(),
            Unavailable | DeadlineExceeded | Cancelled | Unknown | Internal
        ),
        // A keep-alive stream ended before its first response.
        Error::WatchError(_) => true,
        _ => false,
    }
}
