//! Lease guarantees, by the client's clock. An acknowledged grant or renewal promises the TTL from the time of the
//! request, and only a revocation may end the lease earlier. An ended lease cannot be renewed, and an unrenewed one
//! eventually expires.

use anyhow::{bail, ensure};

use crate::history::{History, Op, Request, Response};
use crate::timeline::{SECOND, Time};
use store::apply::Reply;

use super::replay::Replayed;

/// How late a lease may expire once the faults have ended: a leader change restores its full TTL, and expiry is checked
/// twice a second.
const LATE_MAX: Time = 10 * SECOND;

/// Checks all leases. `end` is the end time of the run, if it converged.
///
/// # Errors
/// A description of the violation.
pub(crate) fn leases(
    history: &History,
    replayed: &Replayed,
    end: Option<Time>,
) -> anyhow::Result<()> {
    for op in &history.ops {
        let Some((returned, response)) = &op.returned else {
            continue;
        };
        match (&op.request, response) {
            (Request::Grant(request), Response::Ordered(Ok(Reply::LeaseGrant(granted)))) => {
                promised(request.id, granted.ttl, op, replayed, end)?;
            }
            (Request::KeepAlive(id), Response::Renewed(0)) => {
                let gone = replayed.gone.get(id).is_some_and(|at| at <= returned);
                let known = replayed.granted.get(id).is_some_and(|at| *at <= op.called);
                if known && !gone {
                    bail!("a live lease was reported as not found: {op:?}");
                }
            }
            (Request::KeepAlive(id), Response::Renewed(ttl)) => {
                ensure!(
                    replayed.granted.contains_key(id),
                    "renewed a lease that was never granted: {op:?}"
                );
                if replayed.gone.get(id).is_some_and(|at| *at < op.called) {
                    bail!("renewed a lease that had ended: {op:?}");
                }
                promised(*id, *ttl, op, replayed, end)?;
            }
            _ => {}
        }
    }
    Ok(())
}

fn promised(
    id: i64,
    ttl: i64,
    op: &Op,
    replayed: &Replayed,
    end: Option<Time>,
) -> anyhow::Result<()> {
    let until = op.called + ttl as Time * SECOND;
    if let Some(at) = replayed.expired.get(&id)
        && *at < until
    {
        bail!("lease {id:x} ended at {at} µs, but was promised until {until} µs by {op:?}");
    }
    // A change of leader may double its time.
    let late = until + ttl as Time * SECOND + LATE_MAX;
    if end.is_some_and(|end| end > late) && !replayed.gone.contains_key(&id) {
        bail!("lease {id:x} did not end by {late} µs: {op:?}");
    }
    Ok(())
}
