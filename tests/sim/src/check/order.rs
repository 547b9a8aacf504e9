//! Linearizability. Writes are ordered by log index. A read is ordered after the write that created its revision, and
//! before the next one. It remains to check that this order respects real time: whatever completed before a request
//! began must precede it.
//!
//! ```text
//! called      floor: the highest position of all that has ended
//! write       its position must be after the floor
//! read        takes the first position it may have that is not before the floor; there must be one
//! ```
//! Since the order is known but for the freedom of reads, one pass over the history decides
//! (n log n), where a search would be needed otherwise. What reads saw is compared with the model.

use anyhow::bail;

use crate::history::{History, Op, Rejection, Request, Response};
use crate::timeline::Time;

use super::replay::Replayed;

/// Checks all requests but those about time (see `lease`).
///
/// # Errors
/// A description of the violation.
pub(crate) fn order(history: &History, replayed: &Replayed) -> anyhow::Result<()> {
    let mut moments: Vec<(Time, bool, &Op)> = Vec::with_capacity(2 * history.ops.len());
    for op in &history.ops {
        moments.push((op.called, true, op));
        if let Some((at, _)) = &op.returned {
            moments.push((*at, false, op));
        }
    }
    // At equal times calls sort before returns, so that the operations overlap.
    moments.sort_by_key(|(at, is_call, op)| (*at, !is_call, op.id));
    let mut floor = 0;
    let mut positions = vec![0; history.ops.len() + 1];
    for (_, is_call, op) in moments {
        let position = &mut positions[op.id as usize];
        if is_call {
            *position = position_of(op, floor, replayed)?;
        } else {
            floor = floor.max(*position);
        }
    }
    Ok(())
}

/// The earliest log position that an operation can have; 0 if it constrains no other.
fn position_of(op: &Op, floor: u64, replayed: &Replayed) -> anyhow::Result<u64> {
    if let Some(&index) = replayed.index_of_op.get(&op.id) {
        if index <= floor {
            bail!(
                "applied by entry {index} before it was requested, since entry {floor} was seen by then: {op:?}"
            );
        }
        return match &op.returned {
            Some((_, Response::Ordered(_))) => Ok(index),
            _ => Ok(0),
        };
    }
    match (&op.request, &op.returned) {
        (Request::Range(request), Some((returned, Response::Range(response)))) => {
            let revision = match response {
                Ok(range) => range.header.as_ref().map_or(0, |header| header.revision),
                Err(Rejection::Compacted) => {
                    let wanted = request.revision;
                    let is_justified = replayed
                        .compactions
                        .iter()
                        .any(|(_, at, when)| *at > wanted && when <= returned);
                    return match is_justified {
                        true => Ok(0),
                        false => bail!("rejected as compacted without such a compaction: {op:?}"),
                    };
                }
                // The client was ahead of a lagging member.
                Err(Rejection::Future) if request.serializable => return Ok(0),
                Err(_) => bail!("rejected without a reason: {op:?}"),
            };
            let expected = replayed.model.range(request, revision, -1);
            if response != &expected {
                bail!("should have read {expected:?}: {op:?}");
            }
            position_of_read(op, revision, request.serializable, floor, replayed)
        }
        (Request::Txn(request), Some((_, Response::Read(Ok(response))))) => {
            let revision = response.header.as_ref().map_or(0, |header| header.revision);
            let expected = replayed.model.read(request, revision);
            if response != &expected {
                bail!("should have read {expected:?}: {op:?}");
            }
            let serializable = store::apply::is_serializable(request);
            position_of_read(op, revision, serializable, floor, replayed)
        }
        _ => Ok(0),
    }
}

fn position_of_read(
    op: &Op,
    revision: i64,
    serializable: bool,
    floor: u64,
    replayed: &Replayed,
) -> anyhow::Result<u64> {
    let Some((first, last)) = replayed.positions(revision) else {
        bail!("read a revision that never existed: {op:?}");
    };
    if serializable {
        return Ok(0);
    }
    if last < floor {
        bail!(
            "stale read: it saw nothing after entry {last}, but entry {floor} was seen before it was requested: {op:?}"
        );
    }
    Ok(first.max(floor))
}
