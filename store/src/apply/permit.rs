//! Authorization of KV and lease requests, checked at the point where they are executed.

use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;

use super::State;
use crate::auth::{Caller, Error};
use crate::command::Command;

/// Checks that the caller may run the command. Internal commands between members are not checked.
pub(crate) fn check(state: &State, caller: &Caller, command: &Command) -> Result<(), Error> {
    if !state.auth.is_enabled() {
        return Ok(());
    }
    match command {
        Command::Put(request) => put(state, caller, request),
        Command::DeleteRange(request) => delete(state, caller, request),
        Command::Txn(request) => txn(state, caller, request),
        Command::LeaseRevoke(request) => may_write_keys(state, caller, request.id),
        // These are authorized before they are proposed or, for auth commands, when the change is applied.
        Command::Compact(_)
        | Command::LeaseGrant(_)
        | Command::LeaseExpire(_)
        | Command::LeaseCheckpoint(_)
        | Command::Alarm(_)
        | Command::Publish(_)
        | Command::Membership(_)
        | Command::Auth(_)
        | Command::V2(_)
        | Command::Version(_) => Ok(()),
    }
}

/// Authorizes all operations of a transaction, in both branches.
///
/// # Errors
/// Permission is denied.
pub(crate) fn txn(state: &State, caller: &Caller, request: &pb::TxnRequest) -> Result<(), Error> {
    if !state.auth.is_enabled() {
        return Ok(());
    }
    for compare in &request.compare {
        state
            .auth
            .may_read(caller, &compare.key, &compare.range_end)?;
    }
    for op in request.success.iter().chain(&request.failure) {
        match &op.request {
            Some(Request::RequestRange(range)) => {
                state.auth.may_read(caller, &range.key, &range.range_end)?;
            }
            Some(Request::RequestPut(request)) => put(state, caller, request)?,
            Some(Request::RequestDeleteRange(request)) => delete(state, caller, request)?,
            Some(Request::RequestTxn(request)) => txn(state, caller, request)?,
            None => {}
        }
    }
    Ok(())
}

fn put(state: &State, caller: &Caller, request: &pb::PutRequest) -> Result<(), Error> {
    state.auth.may_write(caller, &request.key, &[])?;
    // Attaching a key requires permission to revoke the lease, which deletes all its keys.
    may_write_keys(state, caller, request.lease)?;
    match request.prev_kv {
        true => state.auth.may_read(caller, &request.key, &[]),
        false => Ok(()),
    }
}

fn delete(state: &State, caller: &Caller, request: &pb::DeleteRangeRequest) -> Result<(), Error> {
    let (key, range_end) = (&request.key, &request.range_end);
    state.auth.may_write(caller, key, range_end)?;
    match request.prev_kv {
        true => state.auth.may_read(caller, key, range_end),
        false => Ok(()),
    }
}

/// Checks that the caller may write all keys attached to a lease.
///
/// # Errors
/// Permission is denied.
pub(crate) fn may_write_keys(state: &State, caller: &Caller, lease: i64) -> Result<(), Error> {
    keys(state, caller, lease, |key| {
        state.auth.may_write(caller, key, &[])
    })
}

/// Checks that the caller may read all keys attached to a lease.
///
/// # Errors
/// Permission is denied.
pub(crate) fn may_read_keys(state: &State, caller: &Caller, lease: i64) -> Result<(), Error> {
    keys(state, caller, lease, |key| {
        state.auth.may_read(caller, key, &[])
    })
}

fn keys(
    state: &State,
    caller: &Caller,
    lease: i64,
    may: impl Fn(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    let Some(lease) = state.leases.get(lease) else {
        return Ok(());
    };
    // An administrator needs no per-key check.
    if state.auth.may_administer(caller).is_ok() {
        return Ok(());
    }
    lease.keys().try_for_each(|key| may(key))
}
