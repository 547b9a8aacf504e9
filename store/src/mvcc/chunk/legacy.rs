//! Legacy encoding of chunk values, used by checkpoint formats up to 4. They are converted on read and disappear as
//! their chunks are compacted away.
//!
//! The layout after checksum, count and first revision depends on the flag bits in the count:
//!
//! ```text
//! none:    | place * count | value * count |
//! bit 32:  | bytes of the above | the above as one block of LZ4 |
//! bit 33:  | bytes of the above | bytes of the first block: unpacked, packed | first block: place * count, values |
//!          | bytes of a block, packed * other blocks | values, with the first block as dictionary * other blocks |
//! ```

use super::values::{MARKS, Packer, ValueHeader, unpack};
use super::{Damage, start};
use crate::mvcc::revision::Revision;
use crate::mvcc::varint::Cursor;

const PACKED: u64 = 1 << 32;
const BLOCKS: u64 = 1 << 33;
/// A block ended with the value that brought it to this size.
const BLOCK_BYTES: usize = 4 << 10;

/// Converts a legacy entry to the current format.
pub(super) fn convert(entry: &[u8]) -> Result<Vec<u8>, Damage> {
    let (marked, first, body) = start(entry)?;
    let packer = repack(marked, first, body).ok_or("values are malformed")?;
    Ok(packer.seal(marked & !MARKS, first))
}

fn repack(marked: u64, first: Revision, mut body: Cursor<'_>) -> Option<Packer> {
    let head = match marked & MARKS {
        0 => body.take(body.len())?.to_vec(),
        PACKED => {
            let len = body.size()?;
            unpack(body.take(body.len())?, len, &[]).ok()?
        }
        BLOCKS => {
            let (_all, len, packed) = (body.size()?, body.size()?, body.size()?);
            unpack(body.take(packed)?, len, &[]).ok()?
        }
        _ => return None,
    };
    let mut cursor = Cursor::new(&head);
    let mut locations: Vec<ValueHeader> = Vec::new();
    for _ in 0..marked & !MARKS {
        let last = locations.last().map_or(first, |location| location.rev);
        locations.push(ValueHeader::take(&mut cursor, last)?);
    }
    let mut values = cursor.take(cursor.len())?.to_vec();
    if marked & MARKS == BLOCKS {
        let others = &block_lens(&locations)?[1..];
        let packed: Option<Vec<usize>> = others.iter().map(|_| body.size()).collect();
        for (len, packed) in others.iter().zip(packed?) {
            values.extend(unpack(body.take(packed)?, *len, &head).ok()?);
        }
    }
    let (mut values, mut packer) = (Cursor::new(&values), Packer::default());
    for location in locations {
        packer.push(location.rev, location.lease, values.take(location.len)?);
    }
    (values.is_empty() && body.is_empty()).then_some(packer)
}

/// Bytes of the values in each block; the last one may have none.
fn block_lens(locations: &[ValueHeader]) -> Option<Vec<usize>> {
    let (mut lens, mut len) = (Vec::new(), 0_usize);
    for location in locations {
        len = len.checked_add(location.len)?;
        if len >= BLOCK_BYTES {
            lens.push(std::mem::take(&mut len));
        }
    }
    lens.push(len);
    Some(lens)
}
