//! Heartbeats: the broadcast frames in which a machine states its part in each election.
//!
//! ```text
//! Ethernet header (14) │ "pintle", version (7) │ sender (8) │ count (1) │ entries │ HMAC (32) │ tenures │ HMAC (32)
//! entry: address, IPv4 mapped to IPv6 (16) │ stance (1) │ fitness (1)
//! tenure: for how long the sender has held the entry's address, in tenths of a second (4)
//! ```
//! Each HMAC-SHA-256 covers everything between the Ethernet header and itself. Release 0.1.3 ends after the first.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::time::Duration;

use ring::hmac;

use crate::neighbor::{self, ETHERNET_HEADER_BYTES, Mac};
use crate::plan::Key;

/// IEEE 802 sets this type aside for protocols that stay within one network.
pub(crate) const ETHER_TYPE: u16 = 0x88b5;
/// So many fit a link with an MTU of 1,280 bytes.
const MAX_ENTRIES: usize = 48;
const MAGIC: &[u8] = b"pintle\x01";
const ENTRY_BYTES: usize = 18;
const TAG_BYTES: usize = 32;
const TENURE_BYTES: usize = 4;
const TENURE_UNIT: Duration = Duration::from_millis(100);

/// A machine's part in one election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stance {
    Standby = 0,
    /// It wants the address, which has no holder or a less fit one.
    Bidding = 1,
    Holding = 2,
    /// It has just removed the address.
    Released = 3,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) address: IpAddr,
    pub(crate) stance: Stance,
    /// The number of a [`crate::plan::Fitness`], which may be a later release's.
    pub(crate) fitness: u8,
    /// For how long it has held the address. Release 0.1.3 does not say.
    pub(crate) tenure: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sender {
    /// Each process chooses it at random.
    pub(crate) id: u64,
    pub(crate) mac: Mac,
}

/// A received frame, which may be another cluster's or forged.
pub(crate) struct Heartbeat {
    pub(crate) sender: Sender,
    pub(crate) entries: Vec<Entry>,
    signed: Vec<u8>,
    tag: [u8; TAG_BYTES],
}

impl Heartbeat {
    pub(crate) fn parse(frame: &[u8]) -> Option<Self> {
        let (header, payload) = frame.split_at_checked(ETHERNET_HEADER_BYTES)?;
        let (id, rest) = payload.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (count, rest) = rest.split_first()?;
        let (entries, rest) = rest.split_at_checked(usize::from(*count) * ENTRY_BYTES)?;
        let entries = entries.as_chunks().0;
        let later = rest.get(TAG_BYTES..)?;
        let (tenures, rest) = match later {
            [] => (later, rest),
            _ => later.split_at_checked(entries.len() * TENURE_BYTES)?,
        };
        let tenure =
            |at: usize| Some(TENURE_UNIT * u32::from_be_bytes(*tenures.as_chunks().0.get(at)?));
        Some(Self {
            sender: Sender {
                id: u64::from_be_bytes(*id),
                mac: Mac(*header[6..].first_chunk()?),
            },
            entries: (entries.iter().enumerate())
                .filter_map(|(at, bytes)| parse_entry(bytes, tenure(at)))
                .collect(),
            signed: payload[..payload.len() - rest.len()].to_vec(),
            tag: *rest.first_chunk()?,
        })
    }

    pub(crate) fn is_signed_with(&self, key: &Key) -> bool {
        hmac::verify(&key.hmac(), &self.signed, &self.tag).is_ok()
    }
}

/// The frames that carry these entries.
pub(crate) fn frames(sender: Sender, entries: &[Entry], key: &Key) -> Vec<Vec<u8>> {
    let chunks = entries.chunks(MAX_ENTRIES);
    chunks.map(|chunk| frame(sender, chunk, key)).collect()
}

fn frame(sender: Sender, entries: &[Entry], key: &Key) -> Vec<u8> {
    let mut frame = neighbor::broadcast_header(sender.mac, ETHER_TYPE);
    frame.extend(MAGIC);
    frame.extend(sender.id.to_be_bytes());
    frame.push(u8::try_from(entries.len()).expect("a frame has at most 48 entries"));
    for entry in entries {
        let address = match entry.address {
            IpAddr::V4(address) => address.to_ipv6_mapped(),
            IpAddr::V6(address) => address,
        };
        frame.extend(address.octets());
        frame.extend([entry.stance as u8, entry.fitness]);
    }
    sign(&mut frame, key);
    for entry in entries {
        let tenure = entry.tenure.unwrap_or_default().as_millis() / TENURE_UNIT.as_millis();
        frame.extend(u32::try_from(tenure).unwrap_or(u32::MAX).to_be_bytes());
    }
    sign(&mut frame, key);
    frame
}

fn sign(frame: &mut Vec<u8>, key: &Key) {
    let tag = hmac::sign(&key.hmac(), &frame[ETHERNET_HEADER_BYTES..]);
    frame.extend(tag.as_ref());
}

fn parse_entry(bytes: &[u8; ENTRY_BYTES], tenure: Option<Duration>) -> Option<Entry> {
    let [address @ .., stance, fitness] = *bytes;
    let stances = [
        Stance::Standby,
        Stance::Bidding,
        Stance::Holding,
        Stance::Released,
    ];
    Some(Entry {
        address: IpAddr::from(address).to_canonical(),
        stance: stances.into_iter().find(|it| *it as u8 == stance)?,
        fitness,
        tenure,
    })
}
