//! WAL sector: the checksummed 512-byte unit that the disk writes atomically.
//!
//! ```text
//! 0        4      5                                   512
//! | crc32c | kind | body, 507 bytes                     |
//! ```
//!
//! The checksum covers kind and body, and is seeded with the segment number and the sector's position in the file, so a
//! misplaced sector is invalid. A kind has four bits set, so a written sector is never all zeros, even after a single
//! bit flip. Recovery relies on the resulting three states: a sector is *blank* (never written, or its write was lost),
//! *valid*, or *damaged*.

use crate::disk::SECTOR;

/// Bytes of a sector that carry the frame.
pub(super) const BODY: usize = SECTOR - PREFIX;

/// Bytes of a sector in front of its body.
const PREFIX: usize = 5;

/// A sector's role in its frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The one with the frame's header.
    First = 0x96,
    /// Any later sector of a frame.
    Next = 0x69,
}

/// The classification of a sector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sector<'a> {
    Blank,
    Valid(Kind, &'a [u8]),
    Damaged,
}

/// Seals `sector`, whose body is filled in, for its location.
pub(super) fn seal(sector: &mut [u8], kind: Kind, segment: u64, number: u64) {
    sector[4] = kind as u8;
    let crc = checksum(sector, segment, number);
    sector[..4].copy_from_slice(&crc.to_le_bytes());
}

/// Classifies the sector at this position as blank, valid or damaged.
pub(super) fn inspect(sector: &[u8], segment: u64, number: u64) -> Sector<'_> {
    let kind = match sector[4] {
        kind if kind == Kind::First as u8 => Kind::First,
        kind if kind == Kind::Next as u8 => Kind::Next,
        0 if sector.iter().all(|&byte| byte == 0) => return Sector::Blank,
        _ => return Sector::Damaged,
    };
    if sector[..4] != checksum(sector, segment, number).to_le_bytes() {
        return Sector::Damaged;
    }
    Sector::Valid(kind, &sector[PREFIX..])
}

pub(super) fn checksum(sector: &[u8], segment: u64, number: u64) -> u32 {
    let mut location = [0; 16];
    location[..8].copy_from_slice(&segment.to_le_bytes());
    location[8..].copy_from_slice(&number.to_le_bytes());
    crc32c::crc32c_append(crc32c::crc32c(&location), &sector[4..])
}

/// Converts byte `at` of a frame to its on-disk offset from the frame's start.
pub(super) fn physical(at: usize) -> usize {
    at / BODY * SECTOR + PREFIX + at % BODY
}

/// How many sectors a frame of `len` bytes takes.
pub(super) fn sectors(len: usize) -> usize {
    len.div_ceil(BODY)
}
