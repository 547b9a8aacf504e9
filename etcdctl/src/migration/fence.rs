//! Fences the source with a CORRUPT alarm, which has the migration's ID in place of a member's.
//!
//! The alarm is replicated and durable. It stops writes, grants, revocations, expiry and compactions, but not reads,
//! watches, renewals or changes to users. So the gateways disconnect the clients first.

use proto::etcdserverpb as pb;
use proto::etcdserverpb::alarm_request::AlarmAction;
use switchover::Step;

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::state::{Directory, Phase, State};
use crate::client::method;

pub(super) async fn raise(source: &mut Cluster, id: u64) -> Result<()> {
    change(source, id, AlarmAction::Activate).await
}

pub(super) async fn lift(source: &mut Cluster, id: u64) -> Result<()> {
    change(source, id, AlarmAction::Deactivate).await
}

/// Whether the fence stands. Any other alarm is an error, so of two migrations at most one switches.
pub(super) async fn is_raised(source: &mut Cluster, id: u64) -> Result<bool> {
    let alarms = source
        .call(&method::ALARM, pb::AlarmRequest::default())
        .await?
        .alarms;
    match alarms.iter().find(|alarm| alarm.member_id != id) {
        Some(other) => Err(Error::Alarm(other.alarm().as_str_name().to_owned())),
        None => Ok(!alarms.is_empty()),
    }
}

/// Undoes an unfinished switch, if there is one: the source serves again, and the gateways lead there.
pub(super) async fn undo(
    source: &mut Cluster,
    state: &mut State,
    directory: Directory<'_>,
) -> Result<()> {
    if state.phase != Phase::Fencing {
        return Ok(());
    }
    release(source, state).await?;
    directory.save(state, Phase::Following)
}

/// Lifts the fence and reopens the gateways. Each is tried even if the other fails.
pub(super) async fn release(source: &mut Cluster, state: &State) -> Result<()> {
    let lifted = lift(source, state.id).await;
    let reopened = state.gateways.ask(state.id, &Step::Reopen).await;
    lifted.and(reopened)
}

async fn change(source: &mut Cluster, id: u64, action: AlarmAction) -> Result<()> {
    let request = pb::AlarmRequest {
        action: action.into(),
        member_id: id,
        alarm: pb::AlarmType::Corrupt.into(),
    };
    source.call(&method::ALARM, request).await.map(drop)
}
