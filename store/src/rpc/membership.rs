//! Membership change requests from clients and peers: runs the checks that precede the proposal, then waits for the
//! result.

use std::time::Instant;

use proto::etcdserverpb as pb;
use tonic::Status;

use super::{Member, mismatched, status};
use crate::apply::Reply;
use crate::clock;
use crate::cluster::strict::{self, View};
use crate::cluster::{self, MemberChange, id};
use crate::command::{Command, Membership};
use crate::config::Url;

impl Member {
    /// Adds a member with these peer URLs. Returns its ID and all members.
    pub(crate) async fn add_member(
        &self,
        peer_urls: &[String],
        is_learner: bool,
    ) -> Result<(u64, Vec<pb::Member>), Status> {
        let peer_urls = checked(peer_urls)?;
        let id = id::added_member_id(&peer_urls, clock::unix().as_secs() as i64);
        self.strict_check(|view| view.may_add(is_learner))?;
        let member = cluster::Member {
            id,
            peer_urls,
            is_learner,
            ..cluster::Member::default()
        };
        let members = self.change_members(MemberChange::Add(member)).await?;
        Ok((id, members))
    }

    /// Removes a member permanently.
    pub(crate) async fn remove_member(&self, id: u64) -> Result<Vec<pb::Member>, Status> {
        self.strict_check(|view| view.may_remove(id))?;
        self.change_members(MemberChange::Remove(id)).await
    }

    /// Updates a member's peer URLs. etcd accepts any text here, and its members crash on an invalid URL.
    pub(crate) async fn update_member(
        &self,
        id: u64,
        peer_urls: &[String],
    ) -> Result<Vec<pb::Member>, Status> {
        checked(peer_urls)?;
        let change = MemberChange::UpdatePeerUrls {
            id,
            peer_urls: peer_urls.to_vec(),
        };
        self.change_members(change).await
    }

    /// Promotes a learner, forwarding to the leader if needed. Every error of the leader is returned, whereas etcd
    /// retries until the timeout.
    pub(super) async fn promote_member(&self, id: u64) -> Result<Vec<pb::Member>, Status> {
        let link = self.raft.link();
        let term = link.term();
        let was_learner = self.members.borrow().get(id).is_some_and(|m| m.is_learner);
        let promoting = self.on_leader(
            || self.promote_here(id),
            |leader| self.others.promote(leader, id),
        );
        match promoting.await {
            // The attempt at the previous leader went through.
            Err(error)
                if was_learner
                    && link.term() != term
                    && error.message() == status::member_not_learner().message() =>
            {
                self.linearizable().await?;
                let state = self.state.read();
                Ok(state.members.iter().map(pb::Member::from).collect())
            }
            outcome => outcome,
        }
    }

    /// Promotes a learner, if this member is the leader. Followers forward promotions here.
    ///
    /// # Errors
    /// This member does not lead, or etcd would reject it too.
    pub(crate) async fn promote_here(&self, id: u64) -> Result<Vec<pb::Member>, Status> {
        let outcome = self.promote_if_ready(id).await;
        let server = &self.metrics.server;
        match &outcome {
            Ok(_) => server.promotions.inc(),
            // The leader counts it.
            Err(error) if error.message() == status::not_leader().message() => {}
            Err(error) => server
                .failed_promotions
                .with_label_values(&[reason(error)])
                .inc(),
        }
        outcome
    }

    async fn promote_if_ready(&self, id: u64) -> Result<Vec<pb::Member>, Status> {
        let own = self.identity.member_id;
        if self.raft.link().leader() != own {
            return Err(status::not_leader());
        }
        self.linearizable().await?;
        let progress = self.raft.progress().await;
        let Some(leader) = progress.get(&own) else {
            return Err(status::not_leader());
        };
        let learner = progress.get(&id).ok_or(cluster::Error::NotFound)?;
        strict::check_in_sync(learner.matched, leader.matched).inspect_err(|error| {
            tracing::error!(
                "learner" = %format_args!("{id:x}"),
                "learner-matched" = learner.matched,
                "leader-matched" = leader.matched,
                %error,
                "rejecting promote learner: learner is not ready"
            );
        })?;
        self.strict_check(|view| view.may_promote())?;
        self.change_members(MemberChange::Promote(id)).await
    }

    /// Runs a check if `--strict-reconfig-check` is enabled.
    fn strict_check(
        &self,
        check: impl FnOnce(&View<'_>) -> Result<(), cluster::Error>,
    ) -> Result<(), cluster::Error> {
        if !self.limits.strict_reconfig_check {
            return Ok(());
        }
        let now = Instant::now();
        let members = self.state.read().members.clone();
        let view = View {
            own: self.identity.member_id,
            members: &members,
            connected_for: &|id| {
                let since = self.others.active_since(id)?;
                Some(now.saturating_duration_since(since))
            },
        };
        check(&view).inspect_err(|error| {
            tracing::warn!(
                "local-member-id" = %format_args!("{:x}", view.own),
                %error,
                "rejecting membership change"
            );
        })
    }

    async fn change_members(&self, change: MemberChange) -> Result<Vec<pb::Member>, Status> {
        let raft = change.for_raft().into_iter().collect();
        let command = Command::Membership(Membership::new(&[change], self.limits.learners_max));
        match self.proposer.propose_change(&command, raft).await?? {
            Reply::Members(members) => Ok(members),
            other => mismatched(&other),
        }
    }
}

/// etcd's label for a failed promotion, which is not always the text that the client gets.
fn reason(error: &Status) -> &str {
    match error.message() {
        text if text == status::member_not_found().message() => "membership: ID not found",
        text if text == status::member_not_learner().message() => {
            "membership: can only promote a learner member"
        }
        text => text,
    }
}

/// Validates and sorts the URLs.
fn checked(urls: &[String]) -> Result<Vec<String>, Status> {
    let parsed: Result<Vec<Url>, _> = urls.iter().map(|url| Url::parse(url)).collect();
    let parsed = parsed.map_err(|_| status::bad_member_urls())?;
    if parsed.is_empty() {
        return Err(status::bad_member_urls());
    }
    let mut urls: Vec<String> = parsed.iter().map(ToString::to_string).collect();
    urls.sort_unstable();
    Ok(urls)
}
