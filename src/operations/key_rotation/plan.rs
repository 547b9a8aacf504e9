//! The keys in the store by which the command and the servers agree on a rotation. They exist only while one is
//! unfinished, and lie outside the API, so that no Kubernetes role can make a server take a CA.
//!
//! ```text
//! /pintle/rotation/v1/plan                 written by the command, with compare-and-swap
//! /pintle/rotation/v1/reports/<member ID>  written by each server
//! ```

use std::collections::HashMap;

use anyhow::{Context, ensure};
use apiserver::storage::Route;
use futures::{StreamExt as _, stream};
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::{self as pb, compare, request_op, watch_request};
use serde::{Deserialize, Serialize};

use super::parcel::Parcel;
use crate::state::data_dir::rotation::{Phase, Rotation};

pub(crate) const PREFIX: &str = "/pintle/rotation/v1/";
const PREFIX_END: &str = "/pintle/rotation/v10";
const PLAN: &str = "/pintle/rotation/v1/plan";
const REPORTS: &str = "/pintle/rotation/v1/reports/";

/// What the servers are to do.
#[derive(Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) id: String,
    pub(crate) phase: Phase,
    /// The member that may enter the phase.
    pub(crate) turn: Option<u64>,
    /// The keys, if that member lacks them.
    pub(crate) parcel: Option<Parcel>,
}

/// A server's response to a plan.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The revision of the plan.
    pub(crate) revision: i64,
    /// The phase that it runs in; `None` if it lacks the plan's keys.
    pub(crate) phase: Option<Phase>,
    /// The name of its own node.
    pub(crate) node: Option<String>,
    /// How to send it the keys.
    pub(crate) offer: Option<String>,
    /// Why it has not entered the phase.
    pub(crate) error: Option<String>,
}

/// The keys at one revision.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) plan: Option<Plan>,
    /// The revision of the plan; 0 without one.
    pub(crate) revision: i64,
    pub(crate) reports: HashMap<u64, Report>,
    /// The member that was read, and its revision.
    pub(super) header: pb::ResponseHeader,
}

/// A client of the store for these keys.
pub(crate) struct Plans(Route);

impl Plan {
    /// The rotation's phase, with no server selected to act.
    pub(crate) fn of(rotation: &Rotation) -> Self {
        Self {
            id: rotation.id.clone(),
            phase: rotation.phase,
            turn: None,
            parcel: None,
        }
    }
}

impl Plans {
    pub(crate) fn new(route: Route) -> Self {
        Self(route)
    }

    pub(crate) async fn read(&mut self) -> anyhow::Result<State> {
        let request = pb::RangeRequest {
            key: PREFIX.into(),
            range_end: PREFIX_END.into(),
            ..Default::default()
        };
        let response = self
            .kv()
            .range(request)
            .await
            .context("failed to read from the store")?
            .into_inner();
        let mut state = State {
            header: response.header.unwrap_or_default(),
            ..State::default()
        };
        for entry in response.kvs {
            let key = String::from_utf8_lossy(&entry.key);
            let damaged = || format!("the store's key {key} is damaged");
            if key == PLAN {
                state.plan = serde_json::from_slice(&entry.value).with_context(damaged)?;
                state.revision = entry.mod_revision;
            } else if let Some(member) = key.strip_prefix(REPORTS).and_then(|it| it.parse().ok()) {
                state.reports.insert(
                    member,
                    serde_json::from_slice(&entry.value).with_context(damaged)?,
                );
            }
        }
        Ok(state)
    }

    pub(crate) async fn members(&mut self) -> anyhow::Result<Vec<pb::Member>> {
        let request = pb::MemberListRequest { linearizable: true };
        let response = ClusterClient::new(self.0.clone())
            .member_list(request)
            .await;
        Ok(response
            .context("failed to list the servers")?
            .into_inner()
            .members)
    }

    /// Replaces the plan of `state`.
    pub(crate) async fn replace(&mut self, state: &State, plan: &Plan) -> anyhow::Result<()> {
        self.change(state, put(PLAN.to_owned(), plan)?).await
    }

    /// Responds to the plan of `state`, for the member that was read.
    pub(crate) async fn report(&mut self, state: &State, report: &Report) -> anyhow::Result<()> {
        self.change(
            state,
            put(format!("{REPORTS}{}", state.header.member_id), report)?,
        )
        .await
    }

    /// Deletes the plan and the reports, if they are those of the rotation `id`.
    pub(crate) async fn clear(&mut self, id: &str) -> anyhow::Result<()> {
        let state = self.read().await?;
        if state.plan.as_ref().is_none_or(|it| it.id != id) {
            return Ok(());
        }
        let all = pb::DeleteRangeRequest {
            key: PREFIX.into(),
            range_end: PREFIX_END.into(),
            ..Default::default()
        };
        self.change(&state, request_op::Request::RequestDeleteRange(all))
            .await
    }

    /// Completes when the plan of `state` has changed, or may have.
    pub(super) async fn changed(&mut self, state: &State) -> anyhow::Result<()> {
        let create = pb::WatchCreateRequest {
            key: PLAN.into(),
            start_revision: state.header.revision + 1,
            ..Default::default()
        };
        let request = pb::WatchRequest {
            request_union: Some(watch_request::RequestUnion::CreateRequest(create)),
        };
        let requests = stream::iter([request]).chain(stream::pending());
        let mut responses = WatchClient::new(self.0.clone())
            .watch(requests)
            .await?
            .into_inner();
        while responses
            .message()
            .await?
            .is_some_and(|it| it.events.is_empty() && !it.canceled)
        {}
        Ok(())
    }

    async fn change(&mut self, state: &State, request: request_op::Request) -> anyhow::Result<()> {
        let is_unchanged = pb::Compare {
            key: PLAN.into(),
            target: compare::CompareTarget::Mod.into(),
            target_union: Some(compare::TargetUnion::ModRevision(state.revision)),
            ..Default::default()
        };
        let txn = pb::TxnRequest {
            compare: vec![is_unchanged],
            success: vec![pb::RequestOp {
                request: Some(request),
            }],
            failure: Vec::new(),
        };
        let response = self
            .kv()
            .txn(txn)
            .await
            .context("failed to write to the store")?;
        ensure!(
            response.into_inner().succeeded,
            "another command has changed the rotation"
        );
        Ok(())
    }

    fn kv(&self) -> KvClient<Route> {
        KvClient::new(self.0.clone())
    }
}

fn put(key: String, value: &impl Serialize) -> anyhow::Result<request_op::Request> {
    Ok(request_op::Request::RequestPut(pb::PutRequest {
        key: key.into(),
        value: serde_json::to_vec(value)?.into(),
        ..Default::default()
    }))
}
