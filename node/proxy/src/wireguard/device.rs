//! The WireGuard device: the kernel's if it has WireGuard, or else a TUN device that wireguard-go serves.

mod kernel;
mod userspace;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use nftables::Prefix;
use rtnetlink::{Handle, LinkWireguard};
use rustix::io::Errno;

use super::Error;
use super::key::{PrivateKey, PublicKey};
use crate::netlink::{blocking, errno, find_link};

/// The name of the kernel's device. That of wireguard-go has a suffix.
const NAME: &str = "pintle-wg";
/// Seconds between the keepalives that hold a NAT's mapping open, also while Pintle is stopped.
const KEEPALIVE: u16 = 20;

pub(super) enum Device {
    Kernel,
    Userspace(String),
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) key: Option<PublicKey>,
    pub(super) port: u16,
    pub(super) peers: BTreeMap<PublicKey, PeerState>,
}

#[derive(Debug, Default)]
pub(super) struct PeerState {
    pub(super) endpoint: Option<SocketAddr>,
    /// The time of the last one, since the Unix epoch.
    pub(super) handshake: Option<Duration>,
    /// In bytes.
    pub(super) received: u64,
    pub(super) allowed: BTreeSet<Prefix>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change {
    Remove(PublicKey),
    Update(Update),
}

/// Adds or changes a peer.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Update {
    pub(super) key: PublicKey,
    /// `None` keeps the current one.
    pub(super) endpoint: Option<SocketAddr>,
    /// Allowed IPs to add.
    pub(super) allowed: Vec<Prefix>,
    /// Whether the current allowed IPs are removed first.
    pub(super) replace: bool,
}

impl Device {
    /// The device of this network namespace. It blocks.
    pub(super) fn find() -> Option<Self> {
        let socket = std::os::unix::net::UnixDatagram::unbound().ok()?;
        let exists =
            |device: &Self| rustix::net::netdevice::name_to_index(&socket, device.name()).is_ok();
        [Self::Kernel, Self::Userspace(userspace::name())]
            .into_iter()
            .find(exists)
    }

    pub(super) async fn ensure(handle: &Handle) -> Result<Self, Error> {
        if let Some(device) = blocking(Self::find).await {
            return Ok(device);
        }
        match handle
            .link()
            .add(LinkWireguard::new(NAME).build())
            .execute()
            .await
        {
            Err(error) if errno(&error) == Some(Errno::OPNOTSUPP) => {
                let name = userspace::name();
                userspace::start(&userspace::program().ok_or(Error::Unsupported)?, &name).await?;
                tracing::info!(
                    device = name,
                    "the kernel has no WireGuard, using wireguard-go"
                );
                Ok(Self::Userspace(name))
            }
            created => Ok(created.map(|()| Self::Kernel)?),
        }
    }

    /// wireguard-go exits when its device is gone.
    pub(super) async fn remove(&self, handle: &Handle) -> Result<(), rtnetlink::Error> {
        match find_link(handle, self.name()).await? {
            Some(link) => handle.link().del(link.header.index).execute().await,
            None => Ok(()),
        }
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Self::Kernel => NAME,
            Self::Userspace(name) => name,
        }
    }

    pub(super) async fn read(&self) -> io::Result<State> {
        match self {
            Self::Kernel => kernel::read().await,
            Self::Userspace(name) => userspace::read(name).await,
        }
    }

    pub(super) async fn set_identity(&self, key: &PrivateKey, port: u16) -> io::Result<()> {
        match self {
            Self::Kernel => kernel::set_identity(key, port).await,
            Self::Userspace(name) => userspace::set_identity(name, key, port).await,
        }
    }

    pub(super) async fn apply(&self, change: &Change) -> io::Result<()> {
        match self {
            Self::Kernel => kernel::apply(change).await,
            Self::Userspace(name) => userspace::apply(name, change).await,
        }
    }
}

/// Whether a device can be created. It blocks.
pub(super) fn is_supported() -> bool {
    userspace::program().is_some() || kernel::is_supported()
}
