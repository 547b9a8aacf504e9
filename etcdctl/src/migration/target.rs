//! The target and its members.

use std::collections::HashSet;
use std::time::Duration;

use futures::future::join_all;
use proto::etcdserverpb as pb;

use super::cluster::{CALL_TIMEOUT, Cluster, TARGET_CONCURRENCY};
use super::error::{AUTH_FAILED, Error, Result, unless};
use super::state::State;
use super::v2;
use crate::client::{Client, method};
use crate::globals::{Globals, Login};
use crate::io::Clock;

/// How long the gateways' clients wait for a member that is slow to open.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub(super) struct Target {
    /// Calls any member.
    pub(super) any: Cluster,
    /// Each member, with its endpoint.
    pub(super) members: Vec<(String, Cluster)>,
}

impl Target {
    /// Prepares clients that log in as the migration's user.
    pub(super) fn new(mut globals: Globals, clock: Clock, state: &State) -> Self {
        globals.endpoints.clone_from(&state.target);
        globals.login = Some(Login {
            user: state.user(),
            password: state.password.clone(),
        });
        let client = Client::new(globals, clock).with_login();
        let cluster = |client| Cluster {
            side: "target",
            concurrency: TARGET_CONCURRENCY,
            client,
        };
        let members = state
            .target
            .iter()
            .map(|endpoint| (endpoint.clone(), cluster(client.at(endpoint))));
        Self {
            members: members.collect(),
            any: cluster(client),
        }
    }

    /// Confirms that the endpoints are all members of one cluster that was restored from the seed, and returns its ID.
    /// Only such a cluster knows the migration's user, so no other is ever written to.
    pub(super) async fn identify(&mut self) -> Result<u64> {
        for (endpoint, member) in &mut self.members {
            if unless(AUTH_FAILED, member.log_in().await)?.is_none()
                || member.client.token().is_none()
            {
                return Err(Error::NotSeeded(endpoint.clone()));
            }
        }
        self.any.log_in().await?;
        let id = self.any.header().await?.cluster_id;
        let mut reached = HashSet::new();
        for (_, member) in &mut self.members {
            reached.insert(member.header_of(id).await?.member_id);
        }
        let list = self
            .any
            .call(&method::MEMBER_LIST, pb::MemberListRequest::default())
            .await?;
        let members = list
            .members
            .iter()
            .filter(|member| !member.is_learner)
            .count();
        if members != reached.len() {
            return Err(Error::Members {
                members,
                reached: reached.len(),
            });
        }
        Ok(id)
    }

    /// The endpoint of a member that does not answer.
    pub(super) async fn silent_member(&mut self) -> Option<&str> {
        let reads = self.members.iter_mut().map(async |(endpoint, member)| {
            let answer = tokio::time::timeout(PROBE_TIMEOUT, member.header()).await;
            answer.is_err().then_some(endpoint.as_str())
        });
        join_all(reads).await.into_iter().flatten().next()
    }

    /// Makes its v2 keys equal to `wanted`, and returns them.
    pub(super) async fn write_v2(&self, wanted: &v2::Tree) -> Result<v2::Tree> {
        let (endpoint, Cluster { client, .. }) = &self.members[0];
        v2::Api { client, endpoint }.write(wanted).await
    }

    /// Waits until each member has applied what any has acknowledged, unless it is down.
    pub(super) async fn settle(&mut self) {
        let reads = self.members.iter_mut().map(|(_, member)| member.header());
        drop(tokio::time::timeout(SETTLE_TIMEOUT, join_all(reads)).await);
    }

    /// Makes another member the leader. Returns false if there is none.
    pub(super) async fn change_leader(&mut self) -> Result<bool> {
        let mut leader = None;
        let mut follower = None;
        for (_, member) in &mut self.members {
            let id = member.header().await?.member_id;
            if member.status().await?.leader == id {
                leader = Some(member);
            } else {
                follower = Some(id);
            }
        }
        // Without a leader, an election is under way already.
        if let Some((leader, target_id)) = leader.zip(follower) {
            let request = pb::MoveLeaderRequest { target_id };
            unless(
                "not leader",
                leader
                    .call_once(&method::MOVE_LEADER, request, CALL_TIMEOUT)
                    .await,
            )?;
        }
        Ok(follower.is_some())
    }
}
