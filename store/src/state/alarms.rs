//! Replicated table of active alarms (NOSPACE, CORRUPT).

use std::collections::BTreeMap;

use proto::etcdserverpb::alarm_request::AlarmAction;
use proto::etcdserverpb::{AlarmMember, AlarmRequest, AlarmResponse, AlarmType};

use crate::command::Alarm;

/// The active alarms by member, and whether the quota raised each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Alarms {
    raised: BTreeMap<(i32, u64), bool>,
}

impl Alarms {
    /// Whether no alarm is active.
    pub fn is_empty(&self) -> bool {
        self.raised.is_empty()
    }

    /// Whether this alarm is active for any member.
    pub fn is_raised(&self, alarm: AlarmType) -> bool {
        self.raised.keys().any(|(kind, _)| *kind == alarm as i32)
    }

    /// Whether NOSPACE is on for that member, and if so, whether the quota raised it.
    pub(crate) fn no_space(&self, member: u64) -> Option<bool> {
        self.raised
            .get(&(AlarmType::Nospace as i32, member))
            .copied()
    }

    /// Iterates over the active alarms, with whether the quota raised them.
    pub fn iter(&self) -> impl Iterator<Item = (AlarmMember, bool)> + '_ {
        self.raised.iter().map(|((alarm, member_id), automatic)| {
            (
                AlarmMember {
                    member_id: *member_id,
                    alarm: *alarm,
                },
                *automatic,
            )
        })
    }

    /// Restores a persisted alarm.
    pub fn restore(&mut self, alarm: AlarmMember, automatic: bool) {
        self.raised
            .insert((alarm.alarm, alarm.member_id), automatic);
    }

    /// Serves a read-only alarm request.
    pub fn get(&self, request: &AlarmRequest) -> AlarmResponse {
        AlarmResponse {
            header: None,
            alarms: self
                .iter()
                .map(|(alarm, _)| alarm)
                .filter(|a| request.alarm == AlarmType::None as i32 || a.alarm == request.alarm)
                .collect(),
        }
    }

    /// Raises or clears an alarm. The response lists it if it is, or was, active.
    pub(crate) fn apply(&mut self, command: &Alarm) -> AlarmResponse {
        let request = &command.request;
        let alarm = AlarmMember {
            member_id: request.member_id,
            alarm: request.alarm,
        };
        let key = (alarm.alarm, alarm.member_id);
        let alarms = match AlarmAction::try_from(request.action) {
            Ok(AlarmAction::Activate) if request.alarm == AlarmType::None as i32 => Vec::new(),
            Ok(AlarmAction::Activate) => {
                // An operator's alarm stays an operator's, even if the quota would raise it too.
                self.raised
                    .entry(key)
                    .and_modify(|a| *a &= command.automatic)
                    .or_insert(command.automatic);
                vec![alarm]
            }
            // An automatic deactivation may race with an operator's alarm, and must not clear it.
            Ok(AlarmAction::Deactivate)
                if command.automatic && self.raised.get(&key) == Some(&false) =>
            {
                Vec::new()
            }
            Ok(AlarmAction::Deactivate) => self
                .raised
                .remove(&key)
                .map(|_| alarm)
                .into_iter()
                .collect(),
            _ => return self.get(request),
        };
        AlarmResponse {
            header: None,
            alarms,
        }
    }
}
