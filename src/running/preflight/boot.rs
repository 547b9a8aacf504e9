//! What a start waits for instead of failing, because a machine gets it some time after its boot: the time and an
//! address.
//!
//! Nothing has been started yet, so a signal ends the wait by ending the process.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::host::{clock, machine};
use crate::operations::admin::block_on;
use crate::running::local_node::{claim, offline};
use crate::running::node_bootstrap::wrong_clock;
use crate::running::up_flags::UpFlags;
use crate::state::data_dir;
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::membership::Membership;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Returns once the machine can start.
pub(super) fn wait(up: &UpFlags, is_server: bool) -> anyhow::Result<()> {
    let has_node = !up.server.no_node;
    // The checks that follow report both.
    if Lock::holder(&up.data_dir).is_some() || (has_node && claim::running_node().is_some()) {
        return Ok(());
    }
    until(up, || clock::check().err().map(|it| it.to_string()))?;
    let state = Lifecycle::read(&up.data_dir)?.state();
    // For a first start, a missing address is more likely a missing flag.
    if !matches!(state, State::Server | State::Node) {
        return Ok(());
    }
    data_dir::copied::check(&up.data_dir)?;
    let peer = Membership::read(&up.data_dir)?.peer;
    // With a borrowed address, the copy of a server would pass for the original.
    let may_borrow = peer.as_ref().is_none_or(|it| it.others.is_empty());
    let has_peers = peer.is_some_and(|it| !it.address.ip().is_loopback());
    until(up, || {
        if has_node && machine::check_root().is_ok() {
            offline::settle(
                &up.data_dir,
                up.node.addresses.node_ip,
                up.families().primary,
                may_borrow,
            );
        }
        missing_address(up, has_peers)
    })?;
    if !is_server {
        let is_ahead = || block_on(async { Ok(wrong_clock::ahead(&up.data_dir).await) });
        until(up, || is_ahead().ok().flatten().map(|it| it.to_string()))?;
        if let Err(error) = block_on(wrong_clock::fall_back(&up.data_dir)) {
            let error = format!("{error:#}");
            tracing::warn!(error, "failed to return to the previous certificates");
        }
    }
    Ok(())
}

/// Waits for as long as `obstacle` returns a message. The lock is held meanwhile, so that `pintle status` and `pintle
/// down` find the process.
fn until(up: &UpFlags, obstacle: impl Fn() -> Option<String>) -> anyhow::Result<()> {
    let mut lock = None;
    let mut warned: Option<Instant> = None;
    while let Some(message) = obstacle() {
        if lock.is_none() && data_dir::exists(&up.data_dir) {
            lock = Some(Lock::take(&up.data_dir)?);
        }
        if warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            tracing::warn!("{message}");
            warned = Some(Instant::now());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn missing_address(up: &UpFlags, has_peers: bool) -> Option<String> {
    let flags = up.node.addresses;
    let family = up.families().primary;
    let bound = up.server.bind_address.filter(|it| !it.is_unspecified());
    let is_given = flags.node_ip.is_some() || (up.server.no_node && bound.is_some());
    if !is_given
        && (has_peers || !up.server.no_node)
        && let Err(error) = flags.of(family)
    {
        return Some(format!("waiting for the network: {error:#}"));
    }
    // On a machine with a network, an address that it lacks is a mistake in a flag.
    if machine::has_network() {
        return None;
    }
    let of_store: Option<IpAddr> = flags.given(family).filter(|_| has_peers);
    let mut listened = bound.into_iter().chain(of_store);
    let missing = listened.find(|it| !machine::is_assigned(*it))?;
    Some(format!(
        "waiting for the network: {missing} is not assigned to this machine"
    ))
}
