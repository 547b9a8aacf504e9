//! Chooses the path to each peer: direct, or relayed by a server.
//!
//! A peer's allowed IPs filter what it sends too, so both ends must choose alike. They do without a message: a path is
//! direct if the device has a handshake on it, which takes packets in both directions, and the relay is the first
//! server with a direct path. A peer that stops responding is removed and added again, which forgets its handshake.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use nftables::Prefix;

use super::device::{Change, PeerState, Update};
use super::key::PublicKey;
use super::nodes::Peer;

/// A peer that has sent nothing for so long is probed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// WireGuard responds to any packet within 10 seconds.
const PROBE_TIMEOUT: Duration = Duration::from_secs(13);
/// WireGuard's sessions last three minutes. This catches a path that works in one direction only.
const SESSION_TIMEOUT: Duration = Duration::from_secs(190);
/// How long each endpoint is tried. WireGuard repeats a handshake every 5 seconds.
const ENDPOINT_TIMEOUT: Duration = Duration::from_secs(6);

/// What has been observed of the peers over time.
#[derive(Default)]
pub(super) struct Paths(BTreeMap<PublicKey, Path>);

/// What to do now.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) changes: Vec<Change>,
    pub(super) probes: Vec<IpAddr>,
}

enum Path {
    Connecting {
        /// The endpoint that last worked, which may be a NAT's.
        last: Option<SocketAddr>,
        attempts: usize,
        retry_at: Instant,
    },
    Direct(Liveness),
}

struct Liveness {
    /// The device's values, and since when it has had them.
    received: (u64, Instant),
    handshake: (Option<Duration>, Instant),
    probed_since: Option<Instant>,
}

impl Paths {
    pub(super) fn plan(
        &mut self,
        peers: &[Peer],
        device: &BTreeMap<PublicKey, PeerState>,
        now: Instant,
    ) -> Plan {
        let (mut plan, mut before) = (Plan::default(), std::mem::take(&mut self.0));
        let mut kept = BTreeMap::new();
        for peer in peers {
            let (path, state) =
                Path::next(before.remove(&peer.key), peer, device.get(&peer.key), now);
            if matches!(&path, Path::Direct(it) if it.probed_since.is_some()) {
                plan.probes.push(peer.tunnel_address);
            }
            kept.extend(state.map(|state| (peer.key, state)));
            self.0.insert(peer.key, path);
        }
        let removed = device.keys().filter(|key| !kept.contains_key(key));
        plan.changes.extend(removed.copied().map(Change::Remove));

        let mut allowed = self.allowed_ips(peers);
        let routed: BTreeSet<Prefix> = allowed.values().flatten().copied().collect();
        for peer in peers {
            let (key, state) = (peer.key, kept.get(&peer.key));
            let endpoint = self
                .0
                .get_mut(&key)
                .and_then(|it| it.next_endpoint(peer, now));
            let endpoint =
                endpoint.filter(|it| state.is_none_or(|state| state.endpoint != Some(*it)));
            // Adding a network takes it from its former peer without a gap; replacing drops packets for a moment.
            let replace = state.is_some_and(|it| !it.allowed.is_subset(&routed));
            let mut allowed = allowed.remove(&key).unwrap_or_default();
            allowed.retain(|it| replace || state.is_none_or(|state| !state.allowed.contains(it)));
            if state.is_none() || endpoint.is_some() || replace || !allowed.is_empty() {
                plan.changes.push(Change::Update(Update {
                    key,
                    endpoint,
                    allowed,
                    replace,
                }));
            }
        }
        plan
    }

    fn allowed_ips(&self, peers: &[Peer]) -> BTreeMap<PublicKey, Vec<Prefix>> {
        let is_direct = |peer: &Peer| matches!(self.0.get(&peer.key), Some(Path::Direct(_)));
        let relay = peers.iter().find(|peer| peer.is_server && is_direct(peer));
        let mut allowed = BTreeMap::<_, Vec<_>>::new();
        for peer in peers {
            let via = relay.filter(|_| !is_direct(peer)).unwrap_or(peer);
            allowed.entry(via.key).or_default().extend(&peer.networks);
        }
        allowed
    }
}

impl Path {
    /// Also returns the peer's state, unless it must be added anew.
    fn next<'a>(
        before: Option<Self>,
        peer: &Peer,
        state: Option<&'a PeerState>,
        now: Instant,
    ) -> (Self, Option<&'a PeerState>) {
        let connecting = |last| Self::Connecting {
            last,
            attempts: 0,
            retry_at: now,
        };
        let Some(connected) = state.filter(|it| it.handshake.is_some()) else {
            let before =
                before.filter(|it| state.is_some() && matches!(it, Self::Connecting { .. }));
            return (before.unwrap_or_else(|| connecting(None)), state);
        };
        let mut liveness = match before {
            Some(Self::Direct(liveness)) => liveness,
            _ => Liveness {
                received: (connected.received, now),
                handshake: (connected.handshake, now),
                probed_since: None,
            },
        };
        if liveness.observe(connected, now) {
            return (Self::Direct(liveness), state);
        }
        let endpoint = connected.endpoint.map(tracing::field::display);
        tracing::warn!(
            node = peer.name,
            endpoint,
            "failed to reach WireGuard peer directly"
        );
        (connecting(connected.endpoint), None)
    }

    /// A direct path keeps the endpoint that WireGuard has learned.
    fn next_endpoint(&mut self, peer: &Peer, now: Instant) -> Option<SocketAddr> {
        match self {
            Self::Connecting {
                last,
                attempts,
                retry_at,
            } if now >= *retry_at => {
                let others = peer.endpoints.iter().filter(|it| Some(**it) != *last);
                let endpoints: Vec<_> = last.iter().chain(others).collect();
                let endpoint = *endpoints[attempts.checked_rem(endpoints.len())?];
                (*attempts, *retry_at) = (*attempts + 1, now + ENDPOINT_TIMEOUT);
                Some(endpoint)
            }
            _ => None,
        }
    }
}

impl Liveness {
    /// Returns whether the path is alive.
    fn observe(&mut self, state: &PeerState, now: Instant) -> bool {
        if self.received.0 != state.received {
            (self.received, self.probed_since) = ((state.received, now), None);
        } else if now - self.received.1 >= IDLE_TIMEOUT {
            self.probed_since.get_or_insert(now);
        }
        if self.handshake.0 != state.handshake {
            self.handshake = (state.handshake, now);
        }
        now - self.handshake.1 < SESSION_TIMEOUT
            && self
                .probed_since
                .is_none_or(|since| now - since < PROBE_TIMEOUT)
    }
}
