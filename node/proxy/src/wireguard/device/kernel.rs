//! Configures the kernel's WireGuard device over generic netlink.

use std::io;
use std::net::{Ipv4Addr, UdpSocket};

use futures::{StreamExt as _, TryStreamExt as _};
use netlink_packet_wireguard::WireguardCmd;
use nftables::Prefix;
use nl_wireguard::{
    WireguardError, WireguardHandle, WireguardIpAddress, WireguardParsed, WireguardParsedPeerFlags,
    WireguardPeerParsed,
};
use rtnetlink::packet_core::{NLM_F_DUMP, NLM_F_REQUEST};

use super::{Change, KEEPALIVE, NAME, State};
use crate::wireguard::key::{PrivateKey, PublicKey};

/// A netlink attribute holds 64 KiB.
const ALLOWED_IPS_PER_MESSAGE: usize = 500;

/// Sending a request resolves the netlink family, which loads the module. That needs no privileges.
pub(super) fn is_supported() -> bool {
    let resolving = async {
        let request = device().build(WireguardCmd::GetDevice).ok()?;
        let mut handle = connect().ok()?;
        let responses = handle
            .request(NLM_F_REQUEST | NLM_F_DUMP, request)
            .await
            .ok()?;
        // The connection logs a warning for an unread response.
        Some(responses.take(1).count().await)
    };
    // The caller may be on a runtime's thread.
    let thread = std::thread::spawn(|| {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_io()
            .build()
            .ok()?;
        let resolved = runtime.block_on(resolving);
        runtime.shutdown_background();
        resolved
    });
    thread.join().is_ok_and(|it| it.is_some())
}

/// The kernel splits a large device into several messages, also within a peer.
pub(super) async fn read() -> io::Result<State> {
    let (mut handle, mut state) = (connect()?, State::default());
    let request = device().build(WireguardCmd::GetDevice).map_err(redact)?;
    let messages = handle
        .request(NLM_F_REQUEST | NLM_F_DUMP, request)
        .await
        .map_err(redact)?;
    let messages: Vec<_> = messages.try_collect().await.map_err(redact)?;
    for part in messages.into_iter().map(WireguardParsed::from) {
        state.key = state
            .key
            .or(part.public_key.as_deref().and_then(PublicKey::parse));
        state.port = part.listen_port.unwrap_or(state.port);
        for part in part.peers.into_iter().flatten() {
            let Some(key) = part.public_key.as_deref().and_then(PublicKey::parse) else {
                continue;
            };
            let peer = state.peers.entry(key).or_default();
            peer.endpoint = peer.endpoint.or(part.endpoint);
            peer.handshake = peer.handshake.or(part.last_handshake);
            peer.received = part.rx_bytes.unwrap_or(peer.received);
            let allowed = part.allowed_ips.into_iter().flatten();
            peer.allowed
                .extend(allowed.flat_map(|it| Prefix::new(it.ip_addr, it.prefix_length)));
        }
    }
    Ok(state)
}

pub(super) async fn set_identity(key: &PrivateKey, port: u16) -> io::Result<()> {
    let mut device = device();
    (device.private_key, device.listen_port) = (Some(key.to_base64()), Some(port));
    // The crate does not expose the error's number. The likely cause is that the port is taken.
    let explain = |error| {
        UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port))
            .err()
            .unwrap_or_else(|| redact(error))
    };
    connect()?.set(device).await.map_err(explain)
}

pub(super) async fn apply(change: &Change) -> io::Result<()> {
    let (mut handle, mut peer) = (connect()?, WireguardPeerParsed::default());
    let (key, flag, allowed) = match change {
        Change::Remove(key) => (key, Some(WireguardParsedPeerFlags::RemoveMe), &[][..]),
        Change::Update(update) => {
            (peer.endpoint, peer.persistent_keepalive) = (update.endpoint, Some(KEEPALIVE));
            (
                &update.key,
                update
                    .replace
                    .then_some(WireguardParsedPeerFlags::ReplaceAllowedIps),
                &update.allowed[..],
            )
        }
    };
    (peer.public_key, peer.flags) = (Some(key.to_string()), flag.map(|it| vec![it]));
    let mut chunks = allowed.chunks(ALLOWED_IPS_PER_MESSAGE);
    loop {
        let convert = |it: &Prefix| WireguardIpAddress {
            ip_addr: it.address(),
            prefix_length: it.length(),
            flags: None,
        };
        peer.allowed_ips = chunks
            .next()
            .map(|chunk| chunk.iter().map(convert).collect());
        let mut device = device();
        device.peers = Some(vec![peer.clone()]);
        handle
            .set(device)
            .await
            .map_err(|error| io::Error::other(error.msg))?;
        if chunks.len() == 0 {
            return Ok(());
        }
        peer.flags = None;
    }
}

fn device() -> WireguardParsed {
    let mut device = WireguardParsed::default();
    device.iface_name = Some(NAME.to_owned());
    device
}

/// As [`crate::netlink::connect`].
fn connect() -> io::Result<WireguardHandle> {
    let (connection, handle, _) = nl_wireguard::new_connection()?;
    let runtime = tokio::runtime::Handle::current();
    tokio::task::spawn_blocking(move || runtime.block_on(connection));
    Ok(handle)
}

/// Keeps only the error's kind, for messages that have the private key: its text can quote them.
fn redact(error: WireguardError) -> io::Error {
    io::Error::other(error.kind.to_string())
}
