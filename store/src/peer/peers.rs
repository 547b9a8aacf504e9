//! The set of remote peers: follows membership changes and routes outgoing Raft messages.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use bytes::Bytes;
use faults::FailureLog;
use parking_lot::{Mutex, RwLock};
use proto::peer::DiskState;
use proto::peer::notices_server::NoticesServer;
use proto::peer::peer_server::PeerServer;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tonic::Status;

use super::Local;
use super::callback::{self, Callbacks};
use super::dial::{Client, Dialer, MESSAGE_BYTES_MAX, Timeouts};
use super::kind::Kind;
use super::link::Link;
use super::service::{Inbounds, Service};
use super::snapshot;
use super::stream_writer::StreamWriter;
use crate::config::Url;
use crate::metrics::{Latency, Metrics};
use crate::raft::Outbox;
use crate::threads::{Threads, run_on};

/// The maximum number of remotes: peers that have connected but are not yet in the local membership. A real cluster has
/// only a few.
const REMOTES_MAX: usize = 16;

/// The local member's identity and the transport's timeouts.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The cluster ID.
    pub cluster_id: u64,
    /// The local member's ID.
    pub member_id: u64,
    /// The timeout for establishing a connection.
    pub dial_timeout: Duration,
    /// The idle timeout of a connection (`--raft-read-timeout`).
    pub read_timeout: Duration,
    /// The same while a write to it is blocked (`--raft-write-timeout`).
    pub write_timeout: Duration,
    /// Dials peers, with TLS if their URLs require it.
    pub dialer: Dialer,
}

impl Settings {
    pub(super) fn timeouts(&self) -> Timeouts {
        Timeouts {
            dial: self.dial_timeout,
            read: self.read_timeout,
            write: self.write_timeout,
        }
    }
}

/// State shared by all streams.
pub(super) struct Shared {
    pub(super) settings: Settings,
    pub(super) metrics: Arc<Metrics>,
    pub(super) peers: Weak<Peers>,
    pub(super) callbacks: Callbacks,
    /// The state of this member's disk.
    pub(super) disk: watch::Sender<DiskState>,
    pub(super) failures: FailureLog,
    local: RwLock<Option<Arc<dyn Local>>>,
    own_urls: RwLock<Vec<String>>,
}

impl Shared {
    /// The local member; `None` before the start and after the stop.
    pub(super) fn local(&self) -> Option<Arc<dyn Local>> {
        self.local.read().clone()
    }

    /// Whether this member has many requests in flight.
    pub(super) fn is_busy(&self) -> bool {
        let local = self.local.read();
        local.as_ref().is_some_and(|local| local.is_busy())
    }

    pub(super) fn own_urls(&self) -> Vec<String> {
        self.own_urls.read().clone()
    }

    /// Reports that a peer's process seems to be down: connections to it are refused.
    pub(super) fn vanished(&self, link: &Link) {
        if let Some(local) = self.local() {
            local.vanished(link.id);
        }
    }

    /// Reports a peer as unreachable: messages to it are dropped.
    pub(super) fn dropped(&self, link: &Link, count: usize) {
        link.peer_metrics.sent_failures.inc_by(count as u64);
        if let Some(local) = self.local() {
            local.unreachable(link.id);
        }
    }
}

/// The peer transport: all remote members and the streams to them.
pub struct Peers {
    pub(super) shared: Arc<Shared>,
    pub(super) inbounds: Inbounds,
    links: RwLock<HashMap<u64, Entry>>,
    /// The runtime that serves clients, whose threads may wait for the state lock.
    pub(super) runtime: Handle,
    entries: Threads,
    control: Threads,
    /// Serializes changes of the links.
    changing: Mutex<()>,
}

struct Entry {
    link: Arc<Link>,
    /// Whether the peer has connected but is not yet in the local membership.
    is_remote: bool,
    /// Its URLs in the cluster's state.
    urls: Vec<String>,
    /// The URLs of its latest handshake. A member that lags behind a change of them, or replays the log from before
    /// the change, could otherwise never respond, and so never learn of the change.
    claimed: Vec<String>,
    writers: [AbortHandle; 3],
}

impl Entry {
    fn all_urls(&self) -> Arc<[Url]> {
        let claimed = self.claimed.iter().filter(|url| !self.urls.contains(url));
        parse(self.urls.iter().chain(claimed))
    }
}

fn parse<'a>(urls: impl IntoIterator<Item = &'a String>) -> Arc<[Url]> {
    let parsed = urls.into_iter().filter_map(|url| {
        Url::parse(url)
            .inspect_err(|error| tracing::warn!(url, %error, "skipped a peer URL"))
            .ok()
    });
    parsed.collect()
}

impl Drop for Entry {
    fn drop(&mut self) {
        for writer in &self.writers {
            writer.abort();
        }
        self.link.end_transfer();
    }
}

impl Peers {
    /// Creates a transport without peers. Its tasks run on `runtime`, except those of [`Self::entries`] and the
    /// control streams.
    pub fn new(settings: Settings, metrics: Arc<Metrics>, runtime: Handle) -> Arc<Self> {
        Arc::new_cyclic(|peers| Self {
            shared: Arc::new(Shared {
                settings,
                metrics,
                peers: peers.clone(),
                callbacks: Callbacks::default(),
                disk: watch::Sender::default(),
                failures: FailureLog::default(),
                local: RwLock::new(None),
                own_urls: RwLock::new(Vec::new()),
            }),
            inbounds: Inbounds::default(),
            links: RwLock::new(HashMap::new()),
            runtime,
            entries: Threads::for_entries(),
            control: Threads::for_control(),
            changing: Mutex::new(()),
        })
    }

    /// The thread that runs the inbound and outbound append streams.
    pub fn entries(&self) -> &Threads {
        &self.entries
    }

    /// The runtime of the control streams, on which the peer listeners must run too.
    pub(crate) fn control(&self) -> &Handle {
        self.control.start().unwrap_or(&self.runtime)
    }

    /// Moves the handlers of HTTP paths off the control thread, so that they may read the state.
    pub(crate) fn off_control(&self, router: axum::Router) -> axum::Router {
        let handle = async |State(runtime): State<Handle>, request: Request, next: Next| {
            let response = run_on(&runtime, async move { Ok(next.run(request).await) });
            response.await.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)
        };
        router.layer(from_fn_with_state(self.runtime.clone(), handle))
    }

    /// Starts delivering inbound messages to `local`. Until then, peers' calls fail and are retried.
    pub fn start(&self, local: Arc<dyn Local>) {
        *self.shared.local.write() = Some(local);
    }

    /// Ends all streams and drops the local member.
    pub fn stop(&self) {
        let _changing = self.changing.lock();
        *self.shared.local.write() = None;
        self.links.write().clear();
        self.inbounds.end_all();
    }

    /// The gRPC service for the listeners of `--listen-peer-urls`.
    pub fn routes(self: &Arc<Self>) -> tonic::service::Routes {
        let service = PeerServer::new(Service::new(self.clone()));
        tonic::service::Routes::new(service.max_decoding_message_size(MESSAGE_BYTES_MAX))
            .add_service(NoticesServer::new(Service::new(self.clone())))
    }

    /// The HTTP route for the same listeners, at which peers that cannot be dialled call back.
    pub(crate) fn callback_router(&self) -> axum::Router {
        callback::router(self.shared.clone())
    }

    /// Reports the state of this member's disk to its peers. Returns whether it has changed.
    pub(crate) fn set_disk(&self, disk: DiskState) -> bool {
        let known = &self.shared.disk;
        known.send_if_modified(|known| std::mem::replace(known, disk) != disk)
    }

    /// Whether a peer is connected and reports no trouble with its disk.
    pub(crate) fn is_healthy(&self, id: u64) -> bool {
        self.reports(id, DiskState::Ok)
    }

    /// Whether a peer is connected and reports a full disk.
    pub(crate) fn is_full(&self, id: u64) -> bool {
        self.reports(id, DiskState::Full)
    }

    fn reports(&self, id: u64, disk: DiskState) -> bool {
        self.links.read().get(&id).is_some_and(|entry| {
            entry.link.active_since().is_some() && *entry.link.disk.borrow() == disk
        })
    }

    /// Syncs the links with the membership: IDs and peer URLs, including this member's. Ends the streams of removed
    /// members.
    pub fn set_members(&self, members: &[(u64, Vec<String>)]) {
        let _changing = self.changing.lock();
        let own = self.shared.settings.member_id;
        let local = self.shared.local();
        let is_removed = |id| local.as_ref().is_some_and(|local| local.is_removed(id));
        if let Some((_, urls)) = members.iter().find(|(id, _)| *id == own) {
            self.shared.own_urls.write().clone_from(urls);
        }
        let is_member = |id: u64| members.iter().any(|(member, _)| *member == id);
        let gone: Vec<u64> = {
            let links = self.links.read();
            let gone = links
                .iter()
                .filter(|(id, entry)| !is_member(**id) && (!entry.is_remote || is_removed(**id)));
            gone.map(|(id, _)| *id).collect()
        };
        for id in gone {
            self.remove(id);
        }
        for (id, urls) in members.iter().filter(|(id, _)| *id != own) {
            self.set(*id, urls, false);
        }
    }

    /// Returns a peer's latency and the number of messages to it that were dropped; `None` for an unknown peer.
    pub(crate) fn exchanged(&self, id: u64) -> Option<(Latency, u64)> {
        let link = self.links.read().get(&id).map(|entry| entry.link.clone())?;
        let latency = *link.peer_metrics.latency.lock();
        Some((latency, link.peer_metrics.sent_failures.get()))
    }

    /// When the peer became active; `None` while it is not.
    pub fn active_since(&self, id: u64) -> Option<Instant> {
        self.links.read().get(&id)?.link.active_since()
    }

    /// Whether the control and append streams to a peer are established.
    #[cfg(test)]
    pub(super) fn has_streams_to(&self, id: u64) -> bool {
        self.links.read().get(&id).is_some_and(|entry| {
            let established = entry.link.established.lock();
            established.contains(&Kind::Control) && established.contains(&Kind::Append)
        })
    }

    /// Returns a peer's client, while it is connected.
    pub fn client(&self, id: u64) -> Option<Client> {
        self.links.read().get(&id)?.link.client()
    }

    #[cfg(test)]
    pub(super) async fn renew(&self, leader: u64, id: i64) -> Result<i64, Status> {
        Ok(self.renew_all(leader, vec![id]).await?[0])
    }

    /// Forwards lease renewals to the leader and returns the TTLs, with 0 for a lease that does not exist. Renewals that
    /// arrive while others are in flight are batched. Must run inside the runtime.
    ///
    /// # Errors
    /// The leader is unreachable or has stepped down; its [`Status`] is passed through.
    pub(crate) async fn renew_all(&self, leader: u64, ids: Vec<i64>) -> Result<Vec<i64>, Status> {
        let link = self.links.read().get(&leader).map(|e| e.link.clone());
        let link = link.ok_or_else(unreachable_error)?;
        let client = link.client().ok_or_else(unreachable_error)?;
        link.renewals.renew(client, ids).await
    }

    /// Called when a peer opens a stream to this member.
    pub(super) fn peer_connected(&self, id: u64, urls: &[String]) {
        if let Some(entry) = self.links.write().get_mut(&id) {
            entry.claimed = urls.to_vec();
            entry.link.set_urls(entry.all_urls());
            entry.link.peer_connected.send_replace(());
            return;
        }
        // This member has not yet applied the change that added the sender, but needs a link to respond.
        let _changing = self.changing.lock();
        let remotes = self.links.read().values().filter(|e| e.is_remote).count();
        let is_known = self.links.read().contains_key(&id);
        if !is_known && remotes < REMOTES_MAX && !urls.is_empty() {
            self.set(id, urls, true);
        }
    }

    fn remove(&self, id: u64) {
        let entry = self.links.write().remove(&id);
        self.inbounds.end(id);
        let Some(entry) = entry else { return };
        drop(entry);
        self.shared
            .metrics
            .peer
            .forget(self.shared.settings.member_id, id);
        tracing::info!(
            "local-member-id" = %format_args!("{:x}", self.shared.settings.member_id),
            "removed-remote-peer-id" = %format_args!("{id:x}"),
            "removed remote peer"
        );
    }

    /// Adds a link, or updates its URLs.
    fn set(&self, id: u64, urls: &[String], is_remote: bool) {
        let own = self.shared.settings.member_id;
        let mut links = self.links.write();
        let message = if let Some(entry) = links.get_mut(&id) {
            entry.is_remote &= is_remote;
            entry.urls = urls.to_vec();
            if !entry.link.set_urls(entry.all_urls()) {
                return;
            }
            "updated remote peer"
        } else {
            let link = Arc::new(Link::new(own, id, parse(urls), &self.shared.metrics));
            let writers = [Kind::Control, Kind::Append, Kind::Bulk].map(|kind| {
                // Messages sent before the stream's task first runs are queued.
                link.queue(kind).open();
                let writer = StreamWriter {
                    shared: self.shared.clone(),
                    link: link.clone(),
                    kind,
                };
                let dedicated = match kind {
                    Kind::Control => self.control.start(),
                    Kind::Bulk => None,
                    Kind::Append => self.entries.start(),
                };
                dedicated
                    .unwrap_or(&self.runtime)
                    .spawn(writer.run())
                    .abort_handle()
            });
            let entry = Entry {
                link,
                is_remote,
                urls: urls.to_vec(),
                claimed: if is_remote { urls.to_vec() } else { Vec::new() },
                writers,
            };
            links.insert(id, entry);
            "added remote peer"
        };
        drop(links);
        tracing::info!(
            "local-member-id" = %format_args!("{own:x}"),
            "remote-peer-id" = %format_args!("{id:x}"),
            "remote-peer-urls" = ?crate::logging::Json(urls),
            "{message}"
        );
    }

    fn push(&self, link: &Link, kind: Kind, messages: Vec<Bytes>) {
        let dropped = link.queue(kind).push(messages);
        if dropped == 0 {
            return;
        }
        if link.status.is_first_drop() {
            tracing::warn!(
                "local-member-id" = %format_args!("{:x}", self.shared.settings.member_id),
                "remote-peer-id" = %format_args!("{:x}", link.id),
                "remote-peer-name" = kind.name(),
                "dropped internal Raft message since sending buffer is full"
            );
        }
        self.shared.dropped(link, dropped);
    }
}

/// The error that a client gets for an unreachable peer.
fn unreachable_error() -> Status {
    Status::unavailable("etcdserver: request timed out, possibly due to connection lost")
}

impl Outbox for Peers {
    fn send(&self, to: u64, mut messages: Vec<Bytes>) {
        let links = self.links.read();
        let Some(entry) = links.get(&to) else {
            tracing::debug!(
                "unknown-target-peer-id" = %format_args!("{to:x}"),
                "ignored message send request; unknown remote peer target"
            );
            return;
        };
        let link = entry.link.clone();
        drop(links);
        let kind_of = |message: &Bytes| match Kind::of(message) {
            Kind::Bulk if !*link.has_notices.borrow() => Kind::Append,
            kind => kind,
        };
        // Most Raft rounds have only one kind of message per peer.
        while let Some(kind) = messages.first().map(kind_of) {
            let others = messages.extract_if(1.., |message| kind_of(message) != kind);
            let others = others.collect();
            self.push(&link, kind, std::mem::replace(&mut messages, others));
        }
    }

    fn send_snapshot(&self, to: u64, message: Bytes) {
        let link = self.links.read().get(&to).map(|entry| entry.link.clone());
        match (link, self.shared.local()) {
            (Some(link), Some(local)) => {
                let sending = snapshot::send(self.shared.clone(), link.clone(), local, message);
                link.set_transfer(self.runtime.spawn(sending).abort_handle());
            }
            (None, Some(local)) => local.snapshot_sent(to, false),
            // The transport has stopped.
            (_, None) => {}
        }
    }
}
