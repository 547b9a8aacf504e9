//! `migration run`: takes a migration from the phase on disk to its end.

mod follow;
mod switch;

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use store::switchover::Step;
use tokio::time::{Instant, sleep};

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::gateways::Gateways;
use super::leftovers::{Accepted, Leftovers};
use super::replay::Replay;
use super::spool::Spool;
use super::state::{ABORT, Directory, Phase, SEED, SPOOL, State};
use super::target::Target;
use super::{access, fence, renew, seed};
use crate::client::status;
use crate::globals::Globals;
use crate::io::Clock;

/// How often the target's start and the other commands' requests are looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The flags of `migration run`.
pub(crate) struct Options {
    pub(crate) source: Globals,
    pub(crate) target: Globals,
    pub(crate) gateways: Gateways,
    pub(crate) switch_timeout: Duration,
    pub(crate) hidden_v2_keys: Vec<String>,
    pub(crate) accepted: Accepted,
    pub(crate) clock: Clock,
}

const ANONYMOUS_V2: &str = "while v3's authentication is on, Pintle's v2 API refuses anonymous clients. To let them in, run \
    `ETCDCTL_API=2 etcdctl --endpoints TARGET --username USER:PASSWORD` with `user add root` and `auth enable`";

/// A running migration.
pub(crate) struct Migration<'a> {
    directory: Directory<'a>,
    options: Options,
    state: State,
    out: &'a mut dyn Write,
    last_line: String,
    /// When this run began to hold the clients back.
    paused_at: Option<Instant>,
    /// The warning of hidden v2 keys that the switch did not find.
    unmatched: Option<String>,
}

impl<'a> Migration<'a> {
    /// Runs until the switch is done. `interrupted` stops it, unless the target is being opened.
    pub(crate) async fn run(
        path: &'a Path,
        options: Options,
        interrupted: impl Future<Output = ()>,
        out: &'a mut dyn Write,
    ) -> Result<()> {
        let directory = Directory(path);
        let _lock = directory.claim().await?;
        let state = match directory.load() {
            Err(Error::NoMigration(_)) => State::default(),
            state => state?,
        };
        if state.phase == Phase::Done && state.target != options.target.endpoints {
            return Err(Error::Finished);
        }
        let mut migration = Self {
            directory,
            options,
            state,
            out,
            last_line: String::new(),
            paused_at: None,
            unmatched: None,
        };
        let outcome = migration.resume(interrupted).await;
        outcome.inspect_err(|error| directory.set_report(&error.to_string()))
    }

    async fn resume(&mut self, interrupted: impl Future<Output = ()>) -> Result<()> {
        if self.state.phase > Phase::Fencing {
            self.update_gateways().await;
            return self.finish(self.target()).await;
        }
        let mut source = Cluster::source(self.options.source.clone(), self.options.clock).await?;
        if self.state.phase <= Phase::Seeding {
            self.state = State::new(source.header().await?.cluster_id)?;
        }
        source.header_of(self.state.source_cluster).await?;
        self.update_gateways().await;
        self.state.target = self.options.target.endpoints.clone();
        fence::undo(&mut source, &mut self.state, self.directory).await?;
        let directory = self.directory;
        let aborted = async {
            while !directory.is_locked(ABORT) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let outcome = tokio::select! {
            outcome = Box::pin(self.prepare(source.clone())) => outcome,
            () = interrupted => Err(Error::Interrupted),
            () = aborted => Err(Error::Aborted),
        };
        let error = match outcome {
            Ok(target) => {
                let Err(error) = directory.save(&mut self.state, Phase::Opening) else {
                    return self.finish(target).await;
                };
                // The disk may have either phase, and `Opening` must never stand beside a source that serves.
                if let Err(why) = directory.save(&mut self.state, Phase::Fencing) {
                    return Err(Error::NotUndone(error.into(), why.into()));
                }
                error
            }
            Err(error) => error,
        };
        match fence::undo(&mut source, &mut self.state, directory).await {
            Ok(()) => Err(error),
            Err(why) => Err(Error::NotUndone(error.into(), why.into())),
        }
    }

    /// Takes the gateways from the flags. During a switch, one that they omit may be closed, so it stays if it answers.
    async fn update_gateways(&mut self) {
        let earlier = std::mem::replace(&mut self.state.gateways, self.options.gateways.clone());
        if !self.state.phase.is_switching() {
            return;
        }
        if self.state.gateways.addresses.is_empty() {
            self.state.gateways.token_file = earlier.token_file;
        }
        for address in earlier.addresses {
            if self.state.gateways.addresses.contains(&address) {
                continue;
            }
            if self.state.gateways.answers(&address, self.state.id).await {
                self.say(format!(
                    "Keeping the gateway at {address}, which still answers."
                ));
                self.state.gateways.addresses.push(address);
            } else {
                self.say(format!(
                    "Warning: the gateway at {address} is left out and may stay closed; delete its state file and correct its --endpoints."
                ));
            }
        }
    }

    /// Takes all steps that can be undone. It ends with the source fenced and the target equal to it.
    async fn prepare(&mut self, mut source: Cluster) -> Result<Target> {
        self.state
            .gateways
            .ask(self.state.id, &Step::Check(Vec::new()))
            .await?;
        fence::check_clear(&mut source, &self.state).await?;
        let v2_keys = self.leftovers(&mut source).await?.v2_keys().await?;
        let is_seeding = self.state.phase == Phase::Seeding;
        if is_seeding {
            self.directory.save(&mut self.state, Phase::Seeding)?;
            self.directory.remove_copies()?;
        }
        let revision = source.header().await?.revision;
        let mut spool = Spool::open(self.directory.path(SPOOL), &source.client, revision)?;
        if is_seeding {
            self.say("Taking a snapshot of the source.".to_owned());
            let v2_index = v2_keys.as_ref().map(|tree| tree.index);
            let unlisted =
                seed::make(&mut source, self.directory, &mut self.state, v2_index).await?;
            let is_lost = |key: &&String| !v2_keys.as_ref().is_some_and(|it| it.covers(key));
            if let Some(key) = unlisted
                .iter()
                .find(is_lost)
                .filter(|_| !self.options.accepted.v2_keys)
            {
                let why = format!(
                    "the source has {key:?}, but does not list it, and --hidden-v2-keys does not name it"
                );
                return Err(Error::V2Keys(why));
            }
            self.directory.save(&mut self.state, Phase::Following)?;
        }
        seed::publish(self.directory)?;
        if let Some(tree) = &v2_keys {
            self.announce_v2();
            tree.unmatched().into_iter().for_each(|it| self.say(it));
        }
        access::check_unchanged(&mut source, &self.state.seed).await?;
        let mut target = self.await_target(&mut spool).await?;
        self.announce_rules(&mut source, &mut target).await?;
        let mut replay = Replay::start(source, target.any.clone(), spool).await?;
        self.state.suspends_leases = replay.leases.is_suspended;
        let needs_renewals = !replay.leases.is_suspended;
        let renewals = renew::continuously(target.clone());
        let work = async {
            let (hash_time, _switching) = self.follow(&mut replay, &mut target).await?;
            self.fence(&mut replay, &mut target, hash_time).await
        };
        tokio::select! {
            outcome = work => outcome?,
            Err(error) = renewals, if needs_renewals => return Err(error),
        }
        Ok(target)
    }

    async fn await_target(&mut self, spool: &mut Spool) -> Result<Target> {
        let seed = self.directory.path(SEED);
        self.say(format!(
            "Waiting for the target: restore each member from {} and start it, unless you have.",
            seed.display()
        ));
        loop {
            let mut target = self.target();
            match target.identify().await {
                Ok(id) => {
                    self.state.target_cluster = id;
                    return Ok(target);
                }
                Err(Error::Call { why, .. }) if status::is_transient(&why) => {
                    self.say(format!("The target does not answer yet: {}", why.message()));
                }
                Err(error) => return Err(error),
            }
            spool.check().await?;
            sleep(POLL_INTERVAL).await;
        }
    }

    fn announce_v2(&mut self) {
        self.say(
            "Warning: v2 keys carry over only to Pintle with --enable-v2. etcd does not list those with a name that begins \
            with `_`: name them in --hidden-v2-keys."
                .to_owned(),
        );
        if self.state.seed.auth_enabled {
            self.say(format!("Warning: {ANONYMOUS_V2} right after the switch."));
        }
    }

    /// Names what the clients of an older source may do today, and not after the switch.
    async fn announce_rules(&mut self, source: &mut Cluster, target: &mut Target) -> Result<()> {
        let is_older = |version: &str| {
            ["3.4.", "3.5.", "3.6."]
                .iter()
                .any(|it| version.starts_with(it))
        };
        let (from, to) = (source.status().await?, target.any.status().await?);
        if self.state.seed.auth_enabled && is_older(&from.version) && !is_older(&to.version) {
            self.say(format!(
                "Warning: the target follows the rules of etcd 3.7, which {} may lack: compacting needs the root role, and \
                `member list`, `endpoint status`, `alarm list` and `lease grant` need a login. Check your clients and monitoring.",
                from.version
            ));
        }
        Ok(())
    }

    async fn leftovers(&self, source: &mut Cluster) -> Result<Leftovers> {
        let options = &self.options;
        let (given, hidden) = (&options.source.endpoints, &options.hidden_v2_keys);
        Leftovers::new(source, given, hidden, options.accepted).await
    }

    fn target(&self) -> Target {
        Target::new(self.options.target.clone(), self.options.clock, &self.state)
    }

    /// Prints a line unless it repeats the last. A closed terminal must not stop a switch, so errors are ignored.
    fn say(&mut self, line: String) {
        if line != self.last_line {
            self.directory.set_report(&line);
            let _ = writeln!(self.out, "{line}").and_then(|()| self.out.flush());
            self.last_line = line;
        }
    }
}
