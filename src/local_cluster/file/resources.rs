//! What the cluster or one of its nodes gets from the host: a size, mounts and ports.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use super::warnings::Warnings;
use crate::local_cluster::addresses::{Protocol, Published};
use crate::local_cluster::mounts;
use crate::local_cluster::state::{Mount, Propagation, Size};
use crate::state::document::item::Item;
use crate::state::document::problem::Result;

/// Where projects mount their registry logins. On a node, that directory is a link which a mount would displace.
const KUBELET_LOGINS: &str = "/var/lib/kubelet/config.json";
/// Another place in which the kubelet looks for them.
const ROOT_LOGINS: &str = "/.docker/config.json";

pub(super) fn size(owner: &Item) -> Result<Size> {
    Ok(Size {
        millicores: owner.read("cpus", |it| it.parse_with(Size::parse_cpus))?,
        memory: owner.read("memory", |it| it.parse_with(Size::parse_memory))?,
    })
}

/// `shared` are the mounts that the owner has already.
pub(super) fn mounts(
    owner: &Item,
    shared: &[Mount],
    warnings: &mut Warnings,
) -> Result<Vec<Mount>> {
    let mut own: Vec<Mount> = Vec::new();
    for item in owner.list_at("extraMounts")? {
        let mount = mount(item, warnings)?;
        if shared
            .iter()
            .chain(&own)
            .any(|it| it.node_path == mount.node_path)
        {
            return Err(item.mistake(format_args!(
                "{} is mounted twice",
                mount.node_path.display()
            )));
        }
        own.push(mount);
    }
    Ok(own)
}

fn mount(item: &Item, warnings: &mut Warnings) -> Result<Mount> {
    item.check_fields("hostPath containerPath readOnly propagation selinuxRelabel")?;
    let source = item.require("hostPath")?;
    let target = item.require("containerPath")?;
    let culprit = if target.text()?.starts_with('/') {
        source
    } else {
        target
    };
    let mut mount =
        Mount::new(source.text()?, target.text()?).map_err(|error| culprit.mistake(error))?;
    if mount.node_path == Path::new(KUBELET_LOGINS) {
        mount.node_path = ROOT_LOGINS.into();
    }
    mounts::check(&mount).map_err(|error| target.mistake(error))?;
    mount.is_read_only = item.is_on("readOnly")?;
    if let Some(field) = item.get("propagation") {
        let wanted = field.one_of("None HostToContainer Bidirectional")?;
        if wanted != "None" {
            mount.propagation = Propagation::HostToContainer;
        }
        if wanted == "Bidirectional" {
            warnings.remark(
                field,
                "Bidirectional acts as HostToContainer: a node's mounts never reach the host",
            );
        }
    }
    if item.is_on("selinuxRelabel")? {
        warnings.ignore(
            item.require("selinuxRelabel")?,
            "the files keep their labels",
        )?;
    }
    Ok(mount)
}

/// Adds the ports that lead to a node, or without one to any node.
pub(super) fn add_ports(
    owner: &Item,
    node: Option<&str>,
    published: &mut Vec<Published>,
    warnings: &mut Warnings,
) -> Result<()> {
    for item in owner.list_at("extraPortMappings")? {
        item.check_fields("containerPort hostPort listenAddress protocol")?;
        let port = port(item.require("containerPort")?)?;
        let address = item.read("listenAddress", Item::parse)?;
        let listen = SocketAddr::new(
            address.unwrap_or(Ipv4Addr::LOCALHOST.into()),
            item.read("hostPort", host_port)?.unwrap_or(0),
        );
        let protocol = match item.read("protocol", |it| it.one_of("TCP UDP SCTP"))? {
            Some("SCTP") => {
                warnings.remark(
                    item.require("protocol")?,
                    "this port is not published: only TCP and UDP are, not SCTP",
                );
                continue;
            }
            Some("UDP") => Protocol::Udp,
            _ => Protocol::Tcp,
        };
        let node = node.map(str::to_owned);
        let new = Published {
            listen,
            port,
            protocol,
            node,
        };
        if listen.port() != 0
            && published
                .iter()
                .any(|it| it.host_port().overlaps(new.host_port()))
        {
            return Err(item
                .require("hostPort")?
                .mistake(format_args!("{listen} is published twice")));
        }
        published.push(new);
    }
    Ok(())
}

/// Returns 0 for any free port.
pub(super) fn host_port(item: &Item) -> Result<u16> {
    match item.text()? {
        "0" | "-1" => Ok(0),
        _ => port(item),
    }
}

fn port(item: &Item) -> Result<u16> {
    item.parse_with(|text| {
        let port = text.parse::<u16>().ok().filter(|it| *it != 0);
        port.ok_or("expected a port from 1 to 65535")
    })
}
