//! Split membership: a server in the store's member list that serves another cluster, because it was restored,
//! recovered or founded again.

use std::path::Path;

use apiserver::storage::Route;
use futures::future::join_all;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{self as pb};

use super::quota::Usage;
use super::within;
use crate::clients::store::store_at;

/// A store member's view of its cluster.
pub(crate) struct View {
    pub(crate) member_id: u64,
    pub(crate) members: Vec<pb::Member>,
    pub(crate) usage: Usage,
    cluster_id: u64,
    /// 0 if it knows none.
    leader: u64,
}

impl View {
    /// Queries the member behind `route`, which needs no quorum to respond.
    pub(crate) async fn read(route: Route) -> tonic::Result<Self> {
        let status =
            within(MaintenanceClient::new(route.clone()).status(pb::StatusRequest {})).await?;
        let request = pb::MemberListRequest::default();
        let list = within(ClusterClient::new(route).member_list(request)).await?;
        let header = status.header.unwrap_or_default();
        Ok(Self {
            member_id: header.member_id,
            members: list.members,
            usage: Usage {
                size: status.db_size_in_use,
                quota: status.db_size_quota,
            },
            cluster_id: header.cluster_id,
            leader: status.leader,
        })
    }

    /// One message for each other member whose address serves another cluster.
    pub(crate) async fn problems(&self, data_dir: &Path) -> Vec<String> {
        self.splits(&self.others(data_dir).await)
    }

    /// The name of each other member, and its view if it responds. One that has never started has its ID as its name.
    pub(crate) async fn others(&self, data_dir: &Path) -> Vec<(String, Option<Self>)> {
        let read = async |member: &pb::Member| {
            let route = store_at(data_dir, member.client_ur_ls.get(..1)?).ok()?;
            Self::read(route).await.ok()
        };
        let others = self.members.iter().filter(|it| it.id != self.member_id);
        let names = others.clone().map(|it| match it.name.as_str() {
            "" => format!("{:x}", it.id),
            name => name.to_owned(),
        });
        names.zip(join_all(others.map(read)).await).collect()
    }

    /// As [`Self::problems`], from the result of [`Self::others`].
    pub(crate) fn splits(&self, others: &[(String, Option<Self>)]) -> Vec<String> {
        let split = others
            .iter()
            .filter(|(_, view)| view.as_ref().is_some_and(|it| self.is_split_from(it)));
        let messages = split.map(|(name, _)| {
            format!(
                "the membership is split: the address of server {name} serves a separate cluster. Stop the \
                 servers whose data you do not want, and join them again"
            )
        });
        messages.collect()
    }

    fn is_split_from(&self, other: &Self) -> bool {
        // A member that lags may not know this one yet, but has no leader of its own.
        let has_own_leader = other.leader != 0 && other.leader != self.leader;
        let knows_this = other.members.iter().any(|it| it.id == self.member_id);
        other.cluster_id != self.cluster_id || (has_own_leader && !knows_this)
    }
}
