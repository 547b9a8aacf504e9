//! `pintle keys rotate`: replaces the CAs and the service account key of a running cluster.
//!
//! ```text
//! for each phase:  command ─▶ [plan] in the store ─▶ one server after another records the phase, restarts, reports
//!                  command ─▶ annotation of a Node ─▶ the node takes the CAs, renews, restarts, annotates
//! ```
//! A phase begins only when all machines have completed the one before. The command keeps no state of its own, so any
//! server can continue it. The new keys reach the servers [encrypted](crate::operations::key_rotation::parcel) and are never
//! readable in the store.

mod nodes;
mod servers;

use std::io::Write;
use std::time::Duration;

use anyhow::{bail, ensure};
use tokio::time::{Instant, sleep, timeout};

use crate::operations::admin::{self, Admin};
use crate::operations::key_rotation::objects;
use crate::operations::key_rotation::plan::{Plan, Plans};
use crate::state::data_dir::HERE;
use crate::state::data_dir::rotation::{Phase, Rotation, Scope};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A server that restarts may leave a request without a response.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// The subcommand of `pintle keys`.
#[derive(clap::Args)]
pub(crate) struct Keys {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Replace the CAs and the service account key while pods keep running, or continue an unfinished rotation
    Rotate(Rotate),
}

#[derive(clap::Args)]
struct Rotate {
    #[command(flatten)]
    admin: Admin,
    /// Replace only these keys
    #[arg(long, value_enum)]
    only: Option<Scope>,
    /// Stop after this phase; run the command again to continue
    #[arg(long, value_enum, default_value_t = Phase::Retire)]
    until: Phase,
    /// Time for pods to read their new tokens before the old keys are retired
    #[arg(long, default_value = "2m", value_parser = gocompat::duration::parse_non_negative)]
    grace: Duration,
    /// Time to wait for a server or a node
    #[arg(long, default_value = "3m", value_parser = gocompat::duration::parse_non_negative)]
    timeout: Duration,
    /// Go on without the nodes that do not follow in time, which must then join again
    #[arg(long)]
    force: bool,
}

/// The outcome of one attempt at a step. An error is retried like `Waiting`.
enum Progress<T> {
    Done(T),
    /// For what.
    Waiting(String),
    /// Why no further attempt can succeed.
    Failed(String),
}

/// A step has not completed in time.
#[derive(Debug, thiserror::Error)]
#[error("timed out: {0}; run the command again to continue")]
struct TimedOut(String);

impl Keys {
    /// Runs the subcommand and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let Action::Rotate(rotate) = &self.action;
        rotate.admin.check()?;
        admin::block_on(rotate.run(out))
    }
}

impl Rotate {
    async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        ensure!(
            crate::state::data_dir::lock::Lock::holder(&self.admin.data_dir).is_some(),
            "the server in {} is stopped: run this on a running server",
            self.admin.data_dir.display()
        );
        let mut rotation = self.wait(async || self.begin().await).await?;
        let (first, mut skipped) = (rotation.phase, Vec::new());
        ensure!(
            first <= self.until,
            "the rotation is past that phase: omit --until"
        );
        let phases = [Phase::Trust, Phase::Switch, Phase::Retire].into_iter();
        for phase in phases.filter(|it| (first..=self.until).contains(it)) {
            if phase == Phase::Retire && first < phase {
                writeln!(
                    out,
                    "waiting {:?} for pods to read their new tokens (--grace)",
                    self.grace
                )?;
                sleep(self.grace).await;
            }
            rotation.phase = phase;
            writeln!(out, "{}", heading(phase))?;
            self.with_api(async |api| objects::revoke_tokens(api, false).await)
                .await?;
            let own_nodes = self.advance_servers(&rotation, out).await?;
            if rotation.replaces_cas() || phase == Phase::Switch {
                self.advance_nodes(&rotation, &own_nodes, &mut skipped, out)
                    .await?;
            }
            if let Some(old) = rotation
                .old_service_account_key()
                .filter(|_| phase == Phase::Switch)
            {
                for name in self
                    .with_api(async |api| objects::reissue_tokens(api, old).await)
                    .await?
                {
                    writeln!(
                        out,
                        "  the token in the immutable Secret {name} will be rejected: create it again"
                    )?;
                }
            }
        }
        match self.until {
            Phase::Retire => self.finish(&rotation, out).await,
            _ => Ok(writeln!(
                out,
                "The old keys are still trusted: run `pintle keys rotate{HERE}` to continue."
            )?),
        }
    }

    /// Returns the rotation to continue, in the phase to continue with, or starts a new one.
    async fn begin(&self) -> anyhow::Result<Progress<Rotation>> {
        let mut plans = Plans::new(self.admin.store()?);
        let (state, own) = (plans.read().await?, Rotation::read(&self.admin.data_dir)?);
        let planned = |own: &Rotation| {
            state
                .plan
                .as_ref()
                .filter(|it| it.id == own.id)
                .map(|it| it.phase)
        };
        // A restore may have left the store behind the files.
        let own = own.filter(|it| planned(it).is_some() || it.phase == Phase::Switch);
        let rotation = match own {
            Some(own) if self.only.is_some() && self.only != own.only => {
                return Ok(Progress::Failed(
                    "a rotation of other keys is unfinished: omit --only".to_owned(),
                ));
            }
            Some(mut own) => {
                own.phase = own.phase.max(planned(&own).unwrap_or(Phase::Trust));
                own
            }
            None if state
                .plan
                .as_ref()
                .is_some_and(|it| it.phase > Phase::Trust)
                && plans.members().await?.len() > 1 =>
            {
                return Ok(Progress::Failed(
                    "this server has no part in the unfinished rotation: run the command on another one".to_owned(),
                ));
            }
            None => Rotation::generate(&self.admin.data_dir, self.only)?,
        };
        plans.replace(&state, &Plan::of(&rotation)).await?;
        Ok(Progress::Done(rotation))
    }

    async fn finish(&self, rotation: &Rotation, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        if rotation.replaces_cas() {
            self.with_api(async |api| objects::revoke_tokens(api, true).await)
                .await?;
            self.with_api(async |api| objects::withdraw_cas(api, data_dir).await)
                .await?;
        }
        self.with_api(async |api| nodes::remove_annotations(api, rotation, data_dir).await)
            .await?;
        let clear = async || {
            Plans::new(self.admin.store()?)
                .clear(&rotation.id)
                .await
                .map(Progress::Done)
        };
        self.wait(clear).await?;
        writeln!(
            out,
            "The old keys are retired. Take a snapshot: a new machine can get the new keys only from a later one."
        )?;
        if rotation.replaces_cas() {
            writeln!(
                out,
                "Join tokens are revoked. Replace copies of admin.kubeconfig, as with `pintle kubeconfig --merge{HERE}`."
            )?;
        }
        Ok(())
    }

    /// Repeats an attempt until it is done. Each makes its own clients, since certificates change meanwhile.
    async fn wait<T>(
        &self,
        mut attempt: impl AsyncFnMut() -> anyhow::Result<Progress<T>>,
    ) -> anyhow::Result<T> {
        let start = Instant::now();
        loop {
            let cause = match timeout(ATTEMPT_TIMEOUT, attempt()).await {
                Ok(Ok(Progress::Done(value))) => return Ok(value),
                Ok(Ok(Progress::Failed(cause))) => bail!(cause),
                Ok(Ok(Progress::Waiting(cause))) => cause,
                Ok(Err(error)) => format!("{error:#}"),
                Err(_) => "this server does not respond".to_owned(),
            };
            if start.elapsed() >= self.timeout {
                bail!(TimedOut(cause));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Repeats requests to the API server until they succeed.
    async fn with_api<T>(
        &self,
        requests: impl AsyncFn(&kube::Client) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.wait(async || requests(&self.admin.api().await?).await.map(Progress::Done))
            .await
    }
}

fn heading(phase: Phase) -> &'static str {
    match phase {
        Phase::Trust => "1/3 trusting the new keys beside the old ones",
        Phase::Switch => "2/3 signing with the new keys",
        Phase::Retire => "3/3 retiring the old keys",
    }
}
