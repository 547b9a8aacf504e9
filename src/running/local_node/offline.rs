//! The address of a node that starts without a default route: the one that it had last.
//!
//! If no interface has that address, the node borrows it: it is put on `lo` under a label of its own, until a default
//! route appears or the node is taken down. Only IPv4 addresses have labels, so an IPv6 node waits instead.
//! So does a machine on that address's network, where another host may have it by now.

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::sync::OnceLock;

use futures::TryStreamExt as _;
use rtnetlink::Handle;
use rtnetlink::packet_route::address::{AddressAttribute, AddressMessage};

use crate::host::ip_family::{Family, HasFamily as _, PerFamily};
use crate::host::machine;
use crate::operations::admin::block_on;

/// The node's address of the primary family at its last start.
const RECORD: &str = "pki/node-address";
const LABEL: &str = "lo:pintle";
/// The index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;

/// Set at most once, since a process restarts to change its address.
static FALLBACK: OnceLock<Fallback> = OnceLock::new();

struct Fallback {
    address: IpAddr,
    is_borrowed: bool,
}

/// Decides, until a start has an address, whether the node falls back on its last address.
pub(crate) fn settle(
    data_dir: &Path,
    node_ip: Option<PerFamily<IpAddr>>,
    family: Family,
    may_borrow: bool,
) {
    if FALLBACK.get().is_some() {
        return;
    }
    let is_offline = node_ip.is_none() && machine::address_of(family).is_err();
    let last = recorded(data_dir).filter(|it| is_offline && it.family() == family);
    let Some(address) = last else {
        if let Err(error) = block_on(release()) {
            let error = format!("{error:#}");
            tracing::warn!(error, "failed to remove the address {LABEL}");
        }
        return;
    };
    match block_on(keep(address, may_borrow)) {
        Ok(Some(fallback)) => {
            tracing::warn!(%address, "this machine has no default route, so the node keeps its last address");
            FALLBACK.get_or_init(|| fallback);
        }
        Ok(None) => {}
        Err(error) => {
            let error = format!("{error:#}");
            tracing::warn!(%address, error, "failed to assign the node's last address");
        }
    }
}

/// The address of a family that this process falls back on.
pub(super) fn address(family: Family) -> Option<IpAddr> {
    let address = FALLBACK.get()?.address;
    (address.family() == family).then_some(address)
}

/// Whether the node has borrowed its address.
pub(crate) fn is_borrowed() -> bool {
    FALLBACK.get().is_some_and(|it| it.is_borrowed)
}

/// Whether the node has borrowed its address, and the machine has one of its own by now.
pub(super) fn has_ended() -> bool {
    let borrowed = FALLBACK.get().filter(|it| it.is_borrowed);
    borrowed.is_some_and(|it| machine::address().is_ok() || is_on_network_of(it.address))
}

fn is_on_network_of(address: IpAddr) -> bool {
    let routes = machine::routes();
    routes
        .iter()
        .any(|it| !it.is_for_pods() && it.network.contains(address))
}

/// Records the address of a node that starts. A full disk does not prevent the start.
pub(super) fn record(data_dir: &Path, address: IpAddr) {
    let path = data_dir.join(RECORD);
    if recorded(data_dir) != Some(address)
        && let Err(error) = osutil::fs::write_private(&path, format!("{address}\n").as_bytes())
    {
        tracing::warn!(%error, "failed to write {}", path.display());
    }
}

/// Removes a borrowed address.
pub(super) async fn release() -> anyhow::Result<()> {
    let handle = connect()?;
    for message in borrowed(&handle).await? {
        handle.address().del(message).execute().await?;
    }
    Ok(())
}

/// Ensures that the machine has the address. Returns `None` if it cannot be borrowed.
async fn keep(address: IpAddr, may_borrow: bool) -> anyhow::Result<Option<Fallback>> {
    let may_borrow = may_borrow && address.is_ipv4() && !is_on_network_of(address);
    if !may_borrow {
        release().await?;
    }
    let handle = connect()?;
    if !machine::is_assigned(address) {
        if !may_borrow {
            return Ok(None);
        }
        let mut request = handle.address().add(LOOPBACK, address, 32);
        let attributes = &mut request.message_mut().attributes;
        attributes.push(AddressAttribute::Label(LABEL.to_owned()));
        request.execute().await?;
    }
    Ok(Some(Fallback {
        address,
        is_borrowed: !borrowed(&handle).await?.is_empty(),
    }))
}

async fn borrowed(handle: &Handle) -> Result<Vec<AddressMessage>, rtnetlink::Error> {
    let request = handle.address().get().set_link_index_filter(LOOPBACK);
    let mut all: Vec<AddressMessage> = request.execute().try_collect().await?;
    let label = AddressAttribute::Label(LABEL.to_owned());
    all.retain(|it| it.attributes.contains(&label));
    Ok(all)
}

fn connect() -> std::io::Result<Handle> {
    let (connection, handle, _) = rtnetlink::new_connection()?;
    tokio::spawn(connection);
    Ok(handle)
}

fn recorded(data_dir: &Path) -> Option<IpAddr> {
    let text = fs::read_to_string(data_dir.join(RECORD)).ok()?;
    text.trim().parse().ok()
}
