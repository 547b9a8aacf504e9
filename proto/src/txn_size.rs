//! Counts a transaction's operations without decoding it. An empty one is two bytes on the wire, and 250 in memory.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

/// The operations and compares that any transaction may have, with those of nested ones.
pub const OPS_ALWAYS_ALLOWED: usize = 16_384;
/// etcd's error for too many.
pub const TOO_MANY_OPS: &str = "etcdserver: too many operations in txn request";
/// A put of a short key has this many bytes.
const OP_BYTES_MIN: usize = 16;
/// prost refuses deeper messages.
const DEPTH_MAX: usize = 100;
const COMPARE: u32 = 1;
const REQUEST_TXN: u32 = 4;

/// The most operations that a request of this size may have, whatever `--max-txn-ops` allows.
#[must_use]
pub fn ops_max(bytes: usize) -> usize {
    OPS_ALWAYS_ALLOWED + bytes / OP_BYTES_MIN
}

/// Whether an encoded `TxnRequest` has more than [`ops_max`]. A malformed one is counted up to its fault.
#[must_use]
pub fn is_inflated(txn: &[u8]) -> bool {
    txn.len() > OPS_ALWAYS_ALLOWED && count(txn, DEPTH_MAX) > ops_max(txn.len())
}

fn count(txn: &[u8], depth: usize) -> usize {
    let nested = |(number, op)| match number != COMPARE && depth > 0 {
        true => messages(op)
            .filter(|it| it.0 == REQUEST_TXN)
            .map(|it| count(it.1, depth - 1))
            .sum(),
        false => 0,
    };
    messages(txn).map(|field| 1 + nested(field)).sum()
}

/// The numbers and contents of the fields that have a length.
fn messages(mut rest: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    std::iter::from_fn(move || {
        loop {
            let (number, wire_type) = decode_key(&mut rest).ok()?;
            if wire_type == WireType::LengthDelimited {
                let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                // The decoder works through a truncated message before it fails.
                return Some((number, rest.split_off(..length.min(rest.len()))?));
            }
            skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        }
    })
}
