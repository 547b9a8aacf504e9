//! The problems of a cluster's servers, for `pintle status`.

use crate::clients::store::store_at;
use crate::operations::admin::Admin;
use crate::operations::health::membership::View;
use crate::operations::health::record::{self, Records};
use crate::operations::health::{Condition, Reason};
use crate::operations::members::{Role, ServerState};
use crate::state::data_dir::HERE;
use crate::state::data_dir::membership::Membership;

/// What is known about the servers besides their roles.
#[derive(Default)]
pub(super) struct Findings {
    /// The member name of this server; `None` if it is the only one.
    own: Option<String>,
    records: Records,
    splits: Vec<String>,
}

impl Findings {
    /// Queries the local store, or else another server's. If none responds, the member list reports that.
    pub(super) async fn read(admin: &Admin) -> Self {
        let data_dir = &admin.data_dir;
        let peer = Membership::read(data_dir).ok().and_then(|it| it.peer);
        let (own, others) = peer.map(|peer| (peer.name, peer.others)).unzip();
        let others = others
            .into_iter()
            .flatten()
            .map(|url| store_at(data_dir, &[url]));
        for route in [admin.store()].into_iter().chain(others).flatten() {
            if let Ok((view, mut records)) =
                tokio::try_join!(View::read(route.clone()), record::read(route))
            {
                // A store that is full cannot record that it is.
                if let Condition::Failing(message) = view.usage.condition() {
                    records.insert((view.member_id, Reason::StoreAlmostFull), message);
                }
                let splits = view.problems(data_dir).await;
                return Self {
                    own,
                    records,
                    splits,
                };
            }
        }
        Self::default()
    }

    /// `knows_own_disk` is whether a problem of this machine's disks is listed anyway.
    pub(super) fn problems(&self, servers: &[ServerState], knows_own_disk: bool) -> Vec<String> {
        let mut problems = self.splits.clone();
        if !servers.is_empty() && servers.iter().all(|server| server.role != Role::Leader) {
            problems.push(format!("the store has no leader: start the missing servers, or see `pintle server recover{HERE}`"));
        }
        for server in servers {
            let name = Some(&server.name).filter(|name| !name.is_empty());
            let name = name.unwrap_or(&server.id);
            let recorded = |reason| {
                let id = u64::from_str_radix(&server.id, 16).ok()?;
                self.records.get(&(id, reason))
            };
            let disk = recorded(Reason::DiskFull);
            match (server.role, disk) {
                // A member with a full disk closes its client port.
                (Role::Unreachable, Some(disk)) => {
                    problems.push(format!(
                        "server {name} is unreachable, and last reported that {disk}"
                    ));
                }
                (Role::Unreachable, None) => problems.push(format!(
                    "server {name} is unreachable: start it, or run `pintle server remove {name}{HERE}`"
                )),
                (Role::Learner, _) => {
                    problems.push(format!("server {name} has not finished joining"))
                }
                (Role::Leader | Role::Follower | Role::Candidate, _) => {
                    let is_own = self.own.as_ref().is_none_or(|own| *own == server.name);
                    let disk = disk.filter(|_| !(is_own && knows_own_disk));
                    let others = [Reason::StoreAlmostFull, Reason::BackupFailed].map(recorded);
                    let reported = disk.into_iter().chain(others.into_iter().flatten());
                    problems.extend(reported.map(|it| format!("server {name}: {it}")));
                }
            }
            problems.extend(
                server
                    .errors
                    .iter()
                    .map(|it| format!("server {name}: {it}")),
            );
        }
        problems
    }
}
