//! The messages of ARP (RFC 826, RFC 5227) and NDP (RFC 4861) that probe and announce an address.
//!
//! ARP messages are whole Ethernet frames. NDP messages are ICMP payloads, whose checksum the kernel fills in.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

pub(crate) const ARP: u16 = 0x0806;
pub(crate) const ETHERNET_HEADER_BYTES: usize = 14;
pub(crate) const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);

/// The hardware and protocol types of ARP, and the lengths of their addresses.
const IPV4_ON_ETHERNET: [u8; 6] = [0, 1, 8, 0, 6, 4];
const ARP_REQUEST: [u8; 2] = [0, 1];
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
const OVERRIDE_FLAG: u8 = 0x20;
const SOURCE_MAC_OPTION: u8 = 1;
const TARGET_MAC_OPTION: u8 = 2;

/// An Ethernet address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Mac(pub [u8; 6]);

/// A machine's statement that it has an address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answer {
    pub(crate) address: IpAddr,
    pub(crate) mac: Mac,
}

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

/// The header of a frame to all machines on the link.
pub(crate) fn broadcast_header(source: Mac, ether_type: u16) -> Vec<u8> {
    [&[0xff; 6][..], &source.0, &ether_type.to_be_bytes()].concat()
}

/// A probe if `sender` is unspecified, and an announcement if it is the target.
pub(crate) fn arp_request(mac: Mac, sender: Ipv4Addr, target: Ipv4Addr) -> Vec<u8> {
    let mut frame = broadcast_header(mac, ARP);
    frame.extend(IPV4_ON_ETHERNET);
    frame.extend(ARP_REQUEST);
    frame.extend(mac.0);
    frame.extend(sender.octets());
    frame.extend([0; 6]);
    frame.extend(target.octets());
    frame
}

/// The sender of a request or a reply.
pub(crate) fn parse_arp(frame: &[u8]) -> Option<Answer> {
    let message = frame.get(ETHERNET_HEADER_BYTES..)?;
    let (_operation, rest) = message
        .strip_prefix(&IPV4_ON_ETHERNET)?
        .split_first_chunk::<2>()?;
    let (mac, rest) = rest.split_first_chunk()?;
    Some(Answer {
        address: IpAddr::from(*rest.first_chunk::<4>()?),
        mac: Mac(*mac),
    })
}

/// The multicast group that a machine with this address listens to.
pub(crate) fn solicited_nodes(target: Ipv6Addr) -> Ipv6Addr {
    let prefix = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0);
    Ipv6Addr::from_bits(prefix.to_bits() | (target.to_bits() & 0x00ff_ffff))
}

pub(crate) fn solicitation(mac: Mac, target: Ipv6Addr) -> Vec<u8> {
    let header = [SOLICITATION, 0, 0, 0, 0, 0, 0, 0];
    [
        &header[..],
        &target.octets(),
        &[SOURCE_MAC_OPTION, 1],
        &mac.0,
    ]
    .concat()
}

pub(crate) fn advertisement(mac: Mac, target: Ipv6Addr) -> Vec<u8> {
    let header = [ADVERTISEMENT, 0, 0, 0, OVERRIDE_FLAG, 0, 0, 0];
    [
        &header[..],
        &target.octets(),
        &[TARGET_MAC_OPTION, 1],
        &mac.0,
    ]
    .concat()
}

/// The response to a multicast solicitation always names the target's MAC.
pub(crate) fn parse_advertisement(message: &[u8]) -> Option<Answer> {
    let (_checksum_and_flags, rest) = message
        .strip_prefix(&[ADVERTISEMENT, 0])?
        .split_first_chunk::<6>()?;
    let (target, mut options) = rest.split_first_chunk::<16>()?;
    loop {
        if let Some(mac) = options.strip_prefix(&[TARGET_MAC_OPTION, 1]) {
            return Some(Answer {
                address: IpAddr::from(*target),
                mac: Mac(*mac.first_chunk()?),
            });
        }
        let length = options.get(1).filter(|it| **it > 0)?;
        options = options.get(usize::from(*length) * 8..)?;
    }
}

#[test]
fn mutated_arp_frames_yield_the_sender_fields() {
    let (mac, target) = (Mac([2, 0, 0, 0, 0, 1]), Ipv4Addr::new(192, 0, 2, 1));
    let seeds = [Ipv4Addr::UNSPECIFIED, target].map(|it| arp_request(mac, it, target));
    assert!(seeds.iter().all(|it| parse_arp(it).is_some()));
    harness::fuzz_decoder(&seeds, |frame| {
        if let Some(answer) = parse_arp(frame) {
            let address: [u8; 4] = frame[28..32].try_into().unwrap();
            assert_eq!(answer.address, IpAddr::from(address));
            assert_eq!(answer.mac.0, frame[22..28]);
        }
    });
}

#[test]
fn mutated_advertisements_yield_the_target_and_an_aligned_option() {
    let plain = advertisement(Mac([2, 0, 0, 0, 0, 1]), "2001:db8::1".parse().unwrap());
    let nonce_option: [u8; 8] = [14, 1, 9, 8, 7, 6, 5, 4];
    let with_nonce = [&plain[..24], &nonce_option[..], &plain[24..]].concat();
    let seeds = [plain, with_nonce];
    assert!(seeds.iter().all(|it| parse_advertisement(it).is_some()));
    harness::fuzz_decoder(&seeds, |message| {
        if let Some(answer) = parse_advertisement(message) {
            let address: [u8; 16] = message[8..24].try_into().unwrap();
            assert_eq!(answer.address, IpAddr::from(address));
            let option = [&[TARGET_MAC_OPTION, 1][..], &answer.mac.0[..]].concat();
            assert!(message[24..].chunks(8).any(|it| it == option.as_slice()));
        }
    });
}
