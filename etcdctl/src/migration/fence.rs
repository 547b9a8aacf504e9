//! Fences the source with a CORRUPT alarm, which has the switch's ID in place of a member's.
//!
//! The alarm is replicated and durable. It stops writes, grants, revocations, expiry and compactions, but not reads,
//! watches, renewals or changes to users. So the gateways disconnect the clients first.
//!
//! Each switch has an ID of its own, so that a delayed request to clear an earlier fence cannot clear a later one.

use proto::etcdserverpb as pb;
use proto::etcdserverpb::alarm_request::AlarmAction;
use store::switchover::Step;

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::state::{Directory, Phase, State};
use crate::client::method;

pub(super) async fn raise(source: &mut Cluster, state: &State) -> Result<()> {
    change(source, current(state), AlarmAction::Activate).await
}

/// Clears the alarms of all switches of this migration.
pub(super) async fn lift(source: &mut Cluster, state: &State) -> Result<()> {
    // The last one may be in the log, but not yet listed.
    change(source, current(state), AlarmAction::Deactivate).await?;
    for alarm in alarms(source).await? {
        if is_own(state, &alarm) {
            change(source, alarm.member_id, AlarmAction::Deactivate).await?;
        }
    }
    Ok(())
}

/// Whether the fence of the current switch stands.
pub(super) async fn is_raised(source: &mut Cluster, state: &State) -> Result<bool> {
    let own = own_alarms(source, state).await?;
    Ok(own.iter().any(|alarm| alarm.member_id == current(state)))
}

/// Fails on another's alarm, and clears one of this migration whose request has arrived after it was undone.
pub(super) async fn check_clear(source: &mut Cluster, state: &State) -> Result<()> {
    if !own_alarms(source, state).await?.is_empty() {
        lift(source, state).await?;
    }
    Ok(())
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
    // Each is tried even if the other fails.
    let lifted = lift(source, state).await;
    let reopened = state.gateways.ask(state.id, &Step::Reopen).await;
    lifted.and(reopened)?;
    directory.save(state, Phase::Following)
}

/// The ID of the current switch.
fn current(state: &State) -> u64 {
    state.id.wrapping_add(state.switches)
}

fn is_own(state: &State, alarm: &pb::AlarmMember) -> bool {
    alarm.member_id.wrapping_sub(state.id) <= state.switches
}

/// Any other alarm is an error, so of two migrations at most one switches.
async fn own_alarms(source: &mut Cluster, state: &State) -> Result<Vec<pb::AlarmMember>> {
    let alarms = alarms(source).await?;
    match alarms.iter().find(|alarm| !is_own(state, alarm)) {
        Some(other) => Err(Error::Alarm(other.alarm().as_str_name().to_owned())),
        None => Ok(alarms),
    }
}

async fn alarms(source: &mut Cluster) -> Result<Vec<pb::AlarmMember>> {
    let listed = source.call(&method::ALARM, pb::AlarmRequest::default());
    Ok(listed.await?.alarms)
}

async fn change(source: &mut Cluster, id: u64, action: AlarmAction) -> Result<()> {
    let request = pb::AlarmRequest {
        action: action.into(),
        member_id: id,
        alarm: pb::AlarmType::Corrupt.into(),
    };
    source.call(&method::ALARM, request).await.map(drop)
}
