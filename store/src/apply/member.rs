//! Applies cluster membership changes.

use proto::etcdserverpb as pb;

use super::{Effect, Effects, Error, State};
use crate::cluster::{self, ConfError};
use crate::command::Membership;

/// Applies membership changes atomically and returns the members. Raft and the peer transport are notified through the
/// effect, and only of accepted changes.
pub(super) fn change(
    state: &mut State,
    command: &Membership,
    effects: &mut Effects,
) -> Result<Vec<pb::Member>, Error> {
    let changed = cluster::change(
        &state.members,
        &state.conf,
        &command.changes(),
        command.learners_max,
    )?;
    state.members = changed.members;
    state.conf = changed.conf;
    effects.push(Effect::Membership(changed.raft));
    Ok(state.members.iter().map(pb::Member::from).collect())
}

/// Leaves a joint configuration, which the leader proposes with an entry that has no command.
///
/// # Errors
/// The configuration is not joint.
pub(crate) fn leave_joint(state: &mut State) -> Result<(), ConfError> {
    state.conf = state.conf.leave()?;
    Ok(())
}
