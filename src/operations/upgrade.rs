//! The upgrade of this machine's server or node: its binary is replaced, while its pods keep running.
//!
//! ```text
//! checks ─▶ snapshot ─▶ keep the old binary ─▶ replace it ─▶ restart ─▶ ready ─▶ --finalize, or --rollback
//!                                                               └─ not ready ─▶ the old binary again
//! ```

mod affected;
mod binary;
mod checks;
mod launch;
mod ready;
mod record;
mod settings;
mod systemctl;

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use kube::Client;
use tokio::signal::unix::{SignalKind, signal};

use super::admin::Admin;
use super::backup::name::Kind;
use super::backup::save::{self, Destination};
use super::backup::target::Target;
use super::cluster_record;
use crate::host::progress::{Progress, warn};
use crate::state::cluster_record::ClusterRecord;
use crate::state::data_dir::{self, lock::Lock};
use crate::state::release::Release;
use launch::Launch;
use record::Record;

/// What an upgrade needs to know of the server or node that runs here.
pub(crate) trait Machine {
    /// Fails if the cluster has a problem, or a machine that is too old.
    async fn check_health(&self) -> anyhow::Result<()>;
    /// A worker's client with the certificate of its kubelet, which may read its Node and Lease.
    async fn kubelet_client(&self) -> anyhow::Result<Client>;
    /// A worker's client with the certificate of kube-proxy, which may list all Nodes.
    async fn proxy_client(&self) -> anyhow::Result<Client>;
    /// Whether the running process has a kubelet.
    fn runs_node(&self) -> anyhow::Result<bool>;
    /// The name of its Node, if it has ever had one.
    fn node_name(&self) -> Option<String>;
    /// The name of a CNI network that its pods are on.
    fn plugin_network(&self) -> anyhow::Result<Option<String>>;
}

/// An upgrade or rollback of a machine, with what the operator has chosen.
pub(crate) struct Upgrade<'a, M> {
    pub(crate) admin: &'a Admin,
    pub(crate) machine: M,
    /// Whether a failed check is only a warning.
    pub(crate) force: bool,
    pub(crate) accept_new_defaults: bool,
    /// The time for the machine to become ready.
    pub(crate) timeout: Duration,
    pub(crate) restart_command: Option<String>,
}

impl<M: Machine> Upgrade<'_, M> {
    /// Keeps a second upgrade out until the result is dropped.
    pub(crate) fn lock(&self) -> anyhow::Result<File> {
        let data_dir = &self.admin.data_dir;
        let directory = File::open(data_dir)
            .with_context(|| format!("failed to open {}", data_dir.display()))?;
        directory
            .try_lock()
            .context("another upgrade of this machine is under way")?;
        Ok(directory)
    }

    /// Prints what the new defaults of a release affect, and returns how many changes that is.
    pub(crate) async fn list_affected(
        &self,
        to: Release,
        out: &mut dyn Write,
    ) -> anyhow::Result<usize> {
        let pid = Lock::holder(&self.admin.data_dir)
            .context("pintle is not running here: start its present release")?;
        let from = binary::release(Path::new(&format!("/proc/{pid}/exe")))?;
        from.check_peer("this machine")?;
        let found = affected::find(self.admin, &self.machine, pid, from, to).await?;
        affected::write(&found, out)?;
        Ok(found.len())
    }

    /// Installs a binary and restarts the machine. Returns `false` if the machine runs that binary already.
    pub(crate) async fn install(&self, source: &Path, out: &mut dyn Write) -> anyhow::Result<bool> {
        let data_dir = &self.admin.data_dir;
        let launch = Launch::find(data_dir, &self.machine, self.restart_command.clone())?;
        let launch =
            launch.context("pintle is not running here: replace its binary, and start it")?;
        let staged = binary::stage(source, &launch.executable)?;
        let to = binary::release(&staged)
            .with_context(|| format!("{} cannot be used", source.display()))?;
        let from = binary::release(&launch.running)?;
        if binary::are_equal(&staged, &launch.running)? {
            return Ok(false);
        }
        from.check_peer("this machine")?;
        checks::may_install(self.admin, to).await?;
        let accepted = self.list_affected(to, out).await.and_then(|count| {
            ensure!(
                count == 0 || self.accept_new_defaults,
                "the new defaults of {to} affect the above: apply the remedies that you need, and pass \
                 --accept-new-defaults"
            );
            Ok(())
        });
        self.heed([
            accepted,
            checks::not_older(from, to),
            self.machine.check_health().await,
            checks::has_turn(self.admin, &self.machine, to).await,
            checks::keeps_settings(data_dir, to),
        ])?;
        if data_dir::is_server(data_dir) {
            match self.take_snapshot().await {
                Ok(path) => writeln!(out, "saved {}", path.display())?,
                Err(error) if self.force => warn(&format!("failed to take a snapshot: {error:#}")),
                Err(error) => {
                    return Err(error.context("failed to take a snapshot, so nothing was changed"));
                }
            }
        }
        let _signals = ignore_signals()?;
        let earlier = Record::read(data_dir)?;
        let record = Record::new(&launch, from, to)?;
        record.write(data_dir)?;
        binary::install(staged, &launch.executable)?;
        let Err(cause) = self.restart(&launch, true).await else {
            earlier.inspect(Record::delete_binary);
            writeln!(out, "upgraded this machine from {from} to {to}")?;
            return Ok(true);
        };
        warn(&format!(
            "release {to} did not become ready ({cause:#}), so {from} is put back"
        ));
        self.put_back(&record, Some(&launch))
            .await
            .with_context(|| format!("release {to} failed ({cause:#}), and so did the rollback"))?;
        record.delete_binary();
        earlier.map_or_else(|| Record::remove(data_dir), |it| it.write(data_dir))?;
        Err(anyhow!(
            "rolled back to {from}, since {to} did not become ready: {cause:#}"
        ))
    }

    /// Puts the binary back that the last upgrade has replaced.
    pub(crate) async fn roll_back(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let record =
            Record::read(data_dir)?.context("this machine has no upgrade that is not finalized")?;
        checks::may_install(self.admin, record.from).await?;
        let launch = Launch::find(data_dir, &self.machine, self.restart_command.clone())?;
        let quorum = if launch.is_some() {
            checks::keeps_quorum(self.admin).await
        } else {
            Ok(())
        };
        self.heed([quorum, checks::keeps_settings(data_dir, record.from)])?;
        let launch = launch
            .or_else(|| Launch::of_crashed(data_dir, &record.executable, record.service.as_ref()?));
        let _signals = ignore_signals()?;
        // The earlier release may reject a flag that has been added since, and has no command to come back with.
        let present = binary::stage(&record.executable, &record.executable)?;
        if let Err(cause) = self.put_back(&record, launch.as_ref()).await {
            let Some(launch) = launch.filter(|_| Lock::holder(data_dir).is_none()) else {
                return Err(cause);
            };
            binary::install(present, &record.executable)?;
            self.restart(&launch, false)
                .await
                .with_context(|| format!("neither release starts ({cause:#})"))?;
            return Err(cause.context(format!(
                "release {} does not start, so {} runs again",
                record.from, record.to
            )));
        }
        record.delete_binary();
        Record::remove(data_dir)?;
        writeln!(
            out,
            "rolled this machine back from {} to {}",
            record.to, record.from
        )?;
        if launch.is_none() {
            writeln!(out, "It was not running: start it.")?;
        }
        Ok(())
    }

    /// Rules a rollback out.
    pub(crate) async fn finalize(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        if data_dir::is_server(data_dir) {
            let release = checks::common_release(self.admin).await?;
            let raise =
                |record: &mut ClusterRecord| record.finalized = record.finalized.max(Some(release));
            cluster_record::update(self.admin.store()?, raise).await?;
            writeln!(out, "The cluster's servers stay at {release} or later.")?;
        }
        if let Some(record) = Record::read(data_dir)? {
            Record::remove(data_dir)?;
            record.delete_binary();
            writeln!(out, "Deleted this machine's binary of {}.", record.from)?;
        }
        Ok(())
    }

    /// Fails with all checks that have failed, so that the operator knows all that `--force` overrides.
    fn heed(&self, checks: impl IntoIterator<Item = anyhow::Result<()>>) -> anyhow::Result<()> {
        let failed = checks.into_iter().filter_map(Result::err);
        let failed = Vec::from_iter(failed.map(|error| format!("{error:#}")));
        ensure!(
            self.force || failed.is_empty(),
            "nothing was changed, and --force goes on anyway: {}",
            failed.join("; ")
        );
        for failure in &failed {
            warn(failure);
        }
        Ok(())
    }

    async fn put_back(&self, record: &Record, launch: Option<&Launch>) -> anyhow::Result<()> {
        binary::install(
            binary::stage(&record.previous, &record.executable)?,
            &record.executable,
        )?;
        let Some(launch) = launch else {
            return Ok(());
        };
        self.restart(launch, false).await
    }

    /// A process that `is_trial` is ended if it does not become ready. Any other may still get there.
    async fn restart(&self, launch: &Launch, is_trial: bool) -> anyhow::Result<()> {
        let progress = Progress::shown();
        progress.step("restarting");
        let mut started = launch.restart()?;
        progress.step("waiting until the machine is ready");
        let waited = ready::wait(
            self.admin,
            &self.machine,
            &mut started,
            launch.has_node,
            self.timeout,
        )
        .await;
        waited
            .and_then(|()| launch.check_running())
            .inspect_err(|_| {
                if is_trial {
                    started.abandon();
                }
            })
    }

    async fn take_snapshot(&self) -> anyhow::Result<PathBuf> {
        let data_dir = &self.admin.data_dir;
        let mut target = Target::recorded(data_dir)?;
        let record = cluster_record::read_or_copy(self.admin.store()?, data_dir).await;
        target.restrict(&record, data_dir);
        let destination = Destination::Directory(target.dir(data_dir));
        let saved = save::save(
            data_dir,
            self.admin.store()?,
            Kind::Manual,
            destination,
            target.recipients,
            &Progress::shown(),
        )
        .await?;
        Ok(saved.path)
    }
}

/// From here on the command has to finish, also if its terminal goes away.
fn ignore_signals() -> std::io::Result<Vec<tokio::signal::unix::Signal>> {
    [
        SignalKind::hangup(),
        SignalKind::interrupt(),
        SignalKind::terminate(),
    ]
    .into_iter()
    .map(signal)
    .collect()
}
