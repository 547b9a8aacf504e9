//! Rejects commands that an active alarm forbids. The check runs in log order, so every member reaches the same result.

use proto::etcdserverpb::AlarmType;

use super::{Error, State};
use crate::command::Command;
use crate::quota;

/// Checks the alarms: NOSPACE rejects commands that add data, CORRUPT all that access data.
pub(super) fn check(state: &State, command: &Command) -> Result<(), Error> {
    if state.alarms.is_empty() {
        return Ok(());
    }
    if state.alarms.is_raised(AlarmType::Corrupt) {
        match command {
            Command::Put(_)
            | Command::DeleteRange(_)
            | Command::Txn(_)
            | Command::Compact(_)
            | Command::LeaseGrant(_)
            | Command::LeaseRevoke(_)
            | Command::LeaseExpire(_) => return Err(Error::Corrupt),
            Command::LeaseCheckpoint(_)
            | Command::Alarm(_)
            | Command::Publish(_)
            | Command::Membership(_)
            | Command::Auth(_)
            | Command::V2(_)
            | Command::Version(_) => {}
        }
    }
    if state.alarms.is_raised(AlarmType::Nospace) && quota::cost(command) > 0 {
        return Err(Error::NoSpace);
    }
    Ok(())
}
