//! The task that keeps a bundle's request open. The server keeps no state between requests, so adding a member, renewing
//! and reconnecting are the same step.

use std::sync::Arc;
use std::time::Duration;

use http::Request;
use kube::Client;
use parking_lot::Mutex;
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, sleep};

use super::member::Member;
use crate::Error;
use crate::client::retry::Retry;
use crate::client::watch::{Watch, WatchClient};

const PATH: &str = "/apis/internal.pintle.io/v1/bundles";
/// How long a new member waits for others, such as those of the same pod. Its informer has just listed the object.
const GATHER_FOR: Duration = Duration::from_millis(500);
/// A server without bundles is asked again after this time, since it may have been upgraded.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(3600);

/// When the server last refused a bundle.
#[derive(Default)]
pub(super) struct Support(Mutex<Option<Instant>>);

impl Support {
    pub(super) fn is_missing(&self) -> bool {
        self.0
            .lock()
            .is_some_and(|at| at.elapsed() < ASK_AGAIN_AFTER)
    }
}

/// Runs until the sender of `arrivals` is dropped.
pub(super) async fn run(client: Client, arrivals: Receiver<Member>, support: Arc<Support>) {
    let mut stream = Stream {
        client: WatchClient::new(client),
        retry: Retry::default(),
        arrivals,
        members: Vec::new(),
    };
    while !stream.arrivals.is_closed() {
        match stream.step().await {
            Ok(()) => stream.retry.ended(PATH),
            Err(error) if is_refusal(&error) => {
                tracing::debug!(%error, "failed to open a bundle, watching each object instead");
                *support.0.lock() = Some(Instant::now());
                stream.members.clear();
            }
            Err(error) => sleep(stream.retry.failed(PATH, &error)).await,
        }
    }
}

struct Stream {
    client: WatchClient,
    retry: Retry,
    arrivals: Receiver<Member>,
    /// In the order of the current request.
    members: Vec<Member>,
}

impl Stream {
    /// Serves the current members with one request, until that ends or others arrive.
    async fn step(&mut self) -> Result<(), Error> {
        while let Ok(member) = self.arrivals.try_recv() {
            self.members.push(member);
        }
        self.members.retain(Member::is_open);
        if self.members.is_empty() {
            gather(&mut self.arrivals, &mut self.members).await;
            return Ok(());
        }
        let watch = Box::pin(self.open()).await?;
        self.retry.accepted();
        let mut arrived = Vec::new();
        let outcome = tokio::select! {
            outcome = distribute(watch, &mut self.members) => outcome,
            () = gather(&mut self.arrivals, &mut arrived) => Ok(()),
        };
        self.members.append(&mut arrived);
        outcome
    }

    async fn open(&mut self) -> Result<Watch, Error> {
        let seconds = self.client.watch_seconds();
        let mut path = format!("{PATH}?watch=true&timeoutSeconds={seconds}");
        path.extend(self.members.iter().map(Member::parameter));
        let request = Request::get(&path).body(Vec::new());
        let request = request.map_err(|source| Error::Request { path, source })?;
        self.client.watch(request, seconds).await
    }
}

/// Waits for a new member, and then gives others time to arrive.
async fn gather(arrivals: &mut Receiver<Member>, arrived: &mut Vec<Member>) {
    arrived.extend(arrivals.recv().await);
    sleep(GATHER_FOR).await;
}

async fn distribute(mut watch: Watch, members: &mut [Member]) -> Result<(), Error> {
    while let Some(line) = watch.read_line().await? {
        deliver(&line, members)
            .ok_or_else(|| Error::Malformed("malformed line in a bundle".to_owned()))?;
    }
    watch.check_ended_on_time()
}

/// Returns `None` if the line is malformed or cut off.
fn deliver(line: &str, members: &mut [Member]) -> Option<()> {
    let (index, rest) = line.split_once(' ').filter(|_| line.ends_with('\n'))?;
    let (fingerprint, event) = rest.split_once(' ')?;
    let member = members.get_mut(index.parse::<usize>().ok()?)?;
    member.deliver(u64::from_str_radix(fingerprint, 16).ok(), event);
    Some(())
}

/// Whether the server objects to the bundle, rather than to the credentials or the load.
fn is_refusal(error: &Error) -> bool {
    error
        .code()
        .is_some_and(|code| code < 500 && !matches!(code, 401 | 429))
}
