//! Puts, locks and compactions at fixed rates, whatever the answers take.

use std::io::Write;
use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;
use tokio::sync::oneshot;
use tokio::time::interval;
use tonic::transport::{Channel, Endpoint};

const KEYS: u64 = 10_000;
const VALUE: &[u8] = &[b'v'; 256];

/// When each successful put was sent and answered.
type Puts = Vec<(Instant, Instant)>;

pub(super) struct Load {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<anyhow::Result<Puts>>,
}

impl Load {
    /// Runs on a thread of its own, which first calls `prepare`.
    pub(super) fn start(
        address: SocketAddrV4,
        rates: (u32, u32),
        compactions: Duration,
        prepare: fn() -> anyhow::Result<()>,
    ) -> Self {
        let (stop, stopped) = oneshot::channel();
        let thread = std::thread::spawn(move || {
            prepare()?;
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            let endpoint = Endpoint::new(format!("http://{address}"))?;
            Ok(runtime.block_on(run(endpoint, rates, compactions, stopped)))
        });
        Self { stop, thread }
    }

    pub(super) fn end(self) -> anyhow::Result<Puts> {
        drop(self.stop);
        self.thread
            .join()
            .map_err(|_| anyhow!("the load has panicked"))?
    }
}

async fn run(
    endpoint: Endpoint,
    (puts, locks): (u32, u32),
    compactions: Duration,
    mut stopped: oneshot::Receiver<()>,
) -> Puts {
    let channel = endpoint.connect_lazy();
    let answered = Arc::new(Mutex::new(Puts::new()));
    let every = |rate: u32| interval(Duration::from_secs(1) / rate.max(1));
    let (mut puts, mut locks, mut compactions) = (every(puts), every(locks), interval(compactions));
    let kept = Arc::new(Mutex::new(0));
    for number in 1.. {
        let (channel, answered) = (channel.clone(), answered.clone());
        tokio::select! {
            _ = &mut stopped => break,
            _ = locks.tick() => drop(tokio::spawn(lock(channel, number))),
            _ = compactions.tick() => drop(tokio::spawn(compact(channel, kept.clone()))),
            _ = puts.tick() => drop(tokio::spawn(async move {
                let sent = Instant::now();
                if put(channel, format!("/key/{}", number % KEYS), 0).await.is_ok() {
                    answered.lock().expect("no holder panics").push((sent, Instant::now()));
                }
            })),
        }
    }
    std::mem::take(&mut *answered.lock().expect("no holder panics"))
}

/// Returns the revision.
async fn put(channel: Channel, key: String, lease: i64) -> tonic::Result<i64> {
    let request = pb::PutRequest {
        key: key.into(),
        value: VALUE.into(),
        lease,
        ..Default::default()
    };
    let response = KvClient::new(channel).put(request).await?;
    Ok(response.into_inner().header.unwrap_or_default().revision)
}

/// What an uncontended lock writes.
async fn lock(channel: Channel, number: u64) -> tonic::Result<()> {
    let (mut leases, id) = (LeaseClient::new(channel.clone()), number.cast_signed());
    leases
        .lease_grant(pb::LeaseGrantRequest { id, ttl: 60 })
        .await?;
    put(channel, format!("/lock/{id:x}"), id).await?;
    leases
        .lease_revoke(pb::LeaseRevokeRequest { id })
        .await
        .map(drop)
}

/// Compacts up to the revision of the last call.
async fn compact(channel: Channel, kept: Arc<Mutex<i64>>) -> tonic::Result<()> {
    let now = put(channel.clone(), "/compaction".to_owned(), 0).await?;
    let revision = std::mem::replace(&mut *kept.lock().expect("no holder panics"), now);
    let request = pb::CompactionRequest {
        revision,
        physical: false,
    };
    KvClient::new(channel).compact(request).await.map(drop)
}

/// Prints a row for each phase but the last, which marks the end.
pub(super) fn print(
    puts: &Puts,
    phases: &[(&str, Instant)],
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    writeln!(
        out,
        "| phase | seconds | puts/s | p50, ms | p99, ms | longest pause, ms |"
    )?;
    writeln!(out, "|---|--:|--:|--:|--:|--:|")?;
    let millis = |time: Option<&Duration>| time.map_or(0.0, |it| it.as_secs_f64() * 1e3);
    for ((name, from), (_, to)) in phases.iter().zip(&phases[1..]) {
        let own = puts.iter().filter(|(sent, _)| (from..to).contains(&sent));
        let mut latencies = Vec::from_iter(own.map(|(sent, answered)| *answered - *sent));
        latencies.sort_unstable();
        let gaps = puts
            .windows(2)
            .filter(|pair| (from..to).contains(&&pair[0].1));
        let pause = millis(gaps.map(|pair| pair[1].1 - pair[0].1).max().as_ref());
        let [p50, p99] = [50, 99].map(|it| millis(latencies.get(latencies.len() * it / 100)));
        let seconds = (*to - *from).as_secs_f64();
        let rate = latencies.len() as f64 / seconds;
        writeln!(
            out,
            "| {name} | {seconds:.0} | {rate:.0} | {p50:.1} | {p99:.1} | {pause:.0} |"
        )?;
    }
    Ok(())
}
