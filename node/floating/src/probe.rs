//! Checks of addresses before they are put to use.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use crate::host::{Interface, Link, Survey};
use crate::neighbor::Mac;
use crate::sockets::Sockets;

const ROUNDS: usize = 4;
const INTERVAL: Duration = Duration::from_millis(200);

/// A machine that has an address.
#[derive(Clone, Copy, Debug)]
pub struct Occupant {
    /// Its Ethernet address.
    pub mac: Mac,
    /// Whether it has the address as a floating one, of this cluster or another.
    pub is_floating: bool,
}

/// The links of this machine.
///
/// # Errors
/// If netlink fails.
pub fn links() -> io::Result<Vec<Link>> {
    Ok(Survey::take(None)?.links.into_keys().collect())
}

/// Finds the machines, this one included, that have any of these addresses. Those on no link are skipped. It blocks
/// for almost a second.
///
/// # Errors
/// If the probes cannot be sent, as without root.
pub fn occupants(addresses: &[IpAddr]) -> io::Result<BTreeMap<IpAddr, Occupant>> {
    let survey = Survey::take(None)?;
    let mut found = BTreeMap::new();
    let mut by_interface: BTreeMap<Interface, Vec<IpAddr>> = BTreeMap::new();
    for &address in addresses {
        let Some(interface) = survey.interface_for(address) else {
            continue;
        };
        if survey.fixed.contains(&address) {
            let is_floating = crate::host::is_floating(address);
            found.insert(
                address,
                Occupant {
                    mac: interface.mac,
                    is_floating,
                },
            );
        } else {
            by_interface.entry(interface).or_default().push(address);
        }
    }
    for (interface, addresses) in by_interface {
        found.extend(ask(&Sockets::open(interface)?, &addresses)?);
    }
    Ok(found)
}

fn ask(sockets: &Sockets, addresses: &[IpAddr]) -> io::Result<BTreeMap<IpAddr, Occupant>> {
    let mut answers = Vec::new();
    let mut elected = BTreeSet::new();
    for _ in 0..ROUNDS {
        for address in addresses {
            sockets.probe(*address)?;
        }
        std::thread::sleep(INTERVAL);
        answers.extend(sockets.answers());
        let entries = sockets.heartbeats().into_iter().flat_map(|it| it.entries);
        elected.extend(entries.map(|it| it.address));
    }
    let mut found = BTreeMap::new();
    for answer in answers.iter().filter(|it| addresses.contains(&it.address)) {
        let is_floating = elected.contains(&answer.address);
        found.insert(
            answer.address,
            Occupant {
                mac: answer.mac,
                is_floating,
            },
        );
    }
    Ok(found)
}
