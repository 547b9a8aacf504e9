//! A running server's part in a rotation: it reports its phase, and records the next one when that is its turn.
//!
//! A restart applies the phase. It also closes every connection that an old certificate has opened, and makes the
//! kubelet request new tokens for its pods.

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use apiserver::storage::Route;
use reconcile::FailureLog;
use tokio::time::{sleep, timeout};

use super::parcel::OneTimeKey;
use super::plan::{Plan, Plans, Report, State};
use crate::state::data_dir::rotation::{Phase, Rotation};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// During a rotation, an offer is signed again this often, since the server's certificate may have been renewed.
const ACTIVE_INTERVAL: Duration = Duration::from_secs(10);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);

struct Follower<'a> {
    plans: Plans,
    data_dir: &'a Path,
    node: Option<&'a str>,
    key: Option<OneTimeKey>,
}

/// Completes when the server has recorded a phase, and has to restart. `node` is the name of its own.
pub(crate) async fn until_restart(store: Route, data_dir: &Path, node: Option<&str>) {
    let (plans, failures) = (Plans::new(store), FailureLog::default());
    let mut follower = Follower {
        plans,
        data_dir,
        node,
        key: None,
    };
    loop {
        match follower.step().await {
            Ok(true) => return tracing::warn!("restarting to rotate the cluster's keys"),
            Ok(false) => failures.clear("follow", "the key rotation"),
            Err(error) => {
                failures.transient("follow", "the key rotation", format!("{error:#}"));
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

impl Follower<'_> {
    /// Acts on the plan, and returns whether to restart. Otherwise it waits for the plan to change.
    async fn step(&mut self) -> anyhow::Result<bool> {
        let state = timeout(ACTIVE_INTERVAL, self.plans.read()).await??;
        let interval = match &state.plan {
            Some(plan) if self.respond(&state, plan).await? => return Ok(true),
            Some(_) => ACTIVE_INTERVAL,
            None => IDLE_INTERVAL,
        };
        timeout(interval, self.plans.changed(&state))
            .await
            .unwrap_or(Ok(()))?;
        Ok(false)
    }

    async fn respond(&mut self, state: &State, plan: &Plan) -> anyhow::Result<bool> {
        let (own, member) = (Rotation::read(self.data_dir)?, state.header.member_id);
        let mut report = Report {
            revision: state.revision,
            phase: own
                .as_ref()
                .filter(|it| it.id == plan.id)
                .map(|it| it.phase),
            node: self.node.map(str::to_owned),
            ..Report::default()
        };
        if plan.turn == Some(member) && report.phase < Some(plan.phase) {
            match self.enter(plan, own) {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(error) => report.error = Some(format!("{error:#}")),
            }
        }
        if report.phase.is_none() {
            let key = self.key.take().map_or_else(OneTimeKey::generate, Ok)?;
            report.offer = Some(self.key.insert(key).offer(self.data_dir)?);
        }
        if state.reports.get(&member) != Some(&report) {
            timeout(ACTIVE_INTERVAL, self.plans.report(state, &report)).await??;
        }
        Ok(false)
    }

    /// Records the plan's phase. Returns false if the keys have not arrived.
    fn enter(&mut self, plan: &Plan, own: Option<Rotation>) -> anyhow::Result<bool> {
        let mut rotation = match (own, &plan.parcel) {
            (Some(own), _) if own.id == plan.id => own,
            (_, None) => return Ok(false),
            (own, Some(parcel)) => {
                ensure!(
                    own.is_none_or(|it| it.phase != Phase::Switch),
                    "it signs with the keys of another rotation: run the command there"
                );
                match self.key.take_if(|key| key.opens(parcel)) {
                    Some(key) => key.open(parcel)?,
                    None => return Ok(false),
                }
            }
        };
        rotation.phase = plan.phase;
        rotation.write(self.data_dir)?;
        Ok(true)
    }
}
