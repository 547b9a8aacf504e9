//! Watch fan-out workload: the latency from sending a patch to the event at each of many watchers.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use bytes::BytesMut;
use load::drive::{Budget, Outcome, Tally};
use tokio::task::JoinSet;

use crate::client::{Call, Connection, Stream};
use crate::drive::closed_loop;
use crate::objects;
use crate::phases::Amount;
use crate::side::Side;

/// Watchers on one connection.
const SHARE: usize = 10;
/// Clients that patch.
const WRITERS: usize = 10;
/// How long all events may take.
const TOLD_WITHIN: Duration = Duration::from_secs(120);

/// When each object's patch was sent.
type Sent = Arc<Vec<OnceLock<Instant>>>;

/// Watchers that wait.
pub struct Watching {
    tasks: JoinSet<anyhow::Result<()>>,
    sent: Sent,
    tally: Arc<Tally>,
    events: u64,
}

/// Opens the watches; each is over after as many events as are to come.
///
/// # Errors
/// The server refuses one.
pub async fn open(side: &Side, version: &str, amount: Amount) -> anyhow::Result<Watching> {
    let events = amount.events.min(amount.objects);
    let sent: Sent = Arc::new((0..events).map(|_| OnceLock::new()).collect());
    let tally = Arc::new(Tally::empty());
    let pool = side.pool(amount.watchers.div_ceil(SHARE)).await?;
    let path = format!(
        "{}?watch=true&resourceVersion={version}",
        objects::COLLECTION
    );
    let mut tasks = JoinSet::new();
    for watcher in 0..amount.watchers {
        let stream = pool[watcher % pool.len()]
            .clone()
            .open_stream(&Call::get(path.as_str()))
            .await?;
        tasks.spawn(follow(stream, sent.clone(), tally.clone()));
    }
    Ok(Watching {
        tasks,
        sent,
        tally,
        events,
    })
}

impl Watching {
    /// Patches an object for each event and waits until every watcher was told of all; an operation is an event
    /// delivered.
    ///
    /// # Errors
    /// A patch fails, or a watcher is told something else.
    pub async fn told(mut self, pool: &[Connection]) -> anyhow::Result<Outcome> {
        let sent = self.sent.clone();
        let work = move |mut connection: Connection, number: u64, (): ()| {
            let _ = sent[number as usize].set(Instant::now());
            async move { Ok((connection.call(&objects::patch(number, 3)).await?.took, ())) }
        };
        let patched = closed_loop(pool, WRITERS, Budget::total(self.events), work).await;
        ensure!(patched.error.is_none(), "{:?}", patched.error);
        let all = async {
            while let Some(ended) = self.tasks.join_next().await {
                ended??;
            }
            anyhow::Ok(())
        };
        tokio::time::timeout(TOLD_WITHIN, all)
            .await
            .context("not every watcher received every event")??;
        Ok(self.tally.take())
    }
}

async fn follow(mut stream: Stream, sent: Sent, tally: Arc<Tally>) -> anyhow::Result<()> {
    let mut left = sent.len();
    let mut rest = BytesMut::new();
    while left > 0 {
        let chunk = stream.next().await?.context("the watch ended early")?;
        let now = Instant::now();
        rest.extend_from_slice(&chunk);
        while let Some(end) = memchr::memchr(b'\n', &rest) {
            let event = rest.split_to(end + 1);
            let number =
                objects::number_in(&event).context("unexpected object in a watch event")?;
            let began = sent.get(number as usize).and_then(OnceLock::get);
            let began = began.context("watch event for an object that was not patched")?;
            tally.lock().record(now.saturating_duration_since(*began));
            left = left.saturating_sub(1);
        }
    }
    Ok(())
}
