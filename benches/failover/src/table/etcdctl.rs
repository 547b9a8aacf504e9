//! The load of a server's own etcdctl: long-running commands that know all members, one set starting at each.
//!
//! A lock's first job runs through the whole row and holds a file lock meanwhile. The job of a second `etcdctl lock`,
//! which waits for the first, reports whether that file is still locked.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use etcd_client::{Client, GetOptions};
use harness::eventually_async;
use serde_json::Value;
use tokio::time::timeout;

use super::access::{PASSWORD, USER};
use super::measurements::{Measurement, Sample};
use super::rust_client::{TICK, has_expired};
use super::testbed::{REQUEST_TIMEOUT, Testbed};
use super::{MEMBERS, Server, Settings};
use crate::Network;

/// Locks the file `$1`, and runs until the file `$2` is unlocked. It stays one process, which etcdctl can kill.
const FIRST_JOB: &str = r#"exec 9>"$1"; flock 9; echo started; exec flock --shared "$2" true"#;
const SECOND_JOB: &str = r#"flock --nonblock "$1" echo alone || echo overlap"#;
/// How long the commands may take to start.
const START_LIMIT: Duration = Duration::from_secs(30);

/// The running commands. Dropping them kills them, and ends their jobs.
pub(super) struct Commands {
    sets: Vec<Set>,
    /// Locked while the first jobs are to run.
    gate: File,
}

/// The commands that started at one member.
struct Set {
    holder: Process,
    /// The key by which the holder has the lock.
    holder_key: Vec<u8>,
    waiter: Process,
    candidate: Process,
    observer: Process,
    watch: Process,
    keep_alive: Process,
    lease: i64,
}

struct Process {
    name: &'static str,
    child: Child,
    output: PathBuf,
}

/// What all commands of a row have in common.
struct Launcher<'a> {
    etcdctl: &'a Path,
    flags: Vec<String>,
    dir: &'a Path,
    prefix: &'a str,
    ttl: u32,
}

impl Commands {
    pub(super) async fn start(
        testbed: &Testbed<'_>,
        server: &Server,
        settings: &Settings,
        prefix: &str,
        dir: &Path,
    ) -> anyhow::Result<Commands> {
        let mut flags = vec![
            format!("--endpoints={}", testbed.endpoints().join(",")),
            format!("--dial-timeout={}s", START_LIMIT.as_secs()),
        ];
        if let Some(tls) = &testbed.tls {
            flags.push(format!("--cacert={}", tls.ca().display()));
            flags.push(format!("--user={USER}:{PASSWORD}"));
        }
        let launcher = Launcher {
            etcdctl: &server.etcdctl,
            flags,
            dir,
            prefix,
            ttl: settings.ttl,
        };
        let gate = File::create(dir.join("gate"))?;
        gate.lock()?;
        testbed.network.pin_clients()?;
        let client = testbed.client(0).await?;
        let sets = (0..MEMBERS).map(|home| launcher.start_set(client.clone(), home));
        let sets = futures::future::try_join_all(sets).await?;
        testbed.network.unpin_clients()?;
        Ok(Commands { sets, gate })
    }

    /// Lets the jobs end, and judges all commands. The watches must reach version `ticks`.
    pub(super) async fn finish(
        mut self,
        mut operator: Client,
        ticks: i64,
        settle: Duration,
    ) -> anyhow::Result<Vec<Sample>> {
        let mut held = Vec::new();
        for set in &self.sets {
            let key =
                timeout(REQUEST_TIMEOUT, operator.get(set.holder_key.clone(), None)).await??;
            held.push(key.count() == 1);
        }
        self.gate.unlock()?;
        let settled = |set: &mut Set| {
            let caught_up =
                set.watch.has_ended() || versions(&set.watch.output()).last() >= Some(&ticks);
            caught_up && set.holder.has_ended() && set.waiter.has_ended()
        };
        eventually_async(settle, async || self.sets.iter_mut().all(settled)).await;
        let mut samples = Vec::new();
        for (home, set) in self.sets.iter_mut().enumerate() {
            let mut count = |measurement, name: &str, happened: bool| {
                let name = format!("etcdctl {name}");
                let member = (measurement != Measurement::Done).then_some(home);
                samples.push(Sample::new(measurement, &name, member, happened.into()));
            };
            let second_job = set.waiter.output();
            count(Measurement::Overlap, "lock", second_job.contains("overlap"));
            count(Measurement::Done, "lock", second_job.contains("alone"));
            // A lock that was lost under its job has failed, whether or not etcdctl says so.
            for (lock, intact) in [(&mut set.holder, held[home]), (&mut set.waiter, true)] {
                let succeeded = lock
                    .child
                    .try_wait()?
                    .is_some_and(|status| status.success());
                count(Measurement::Ended, lock.name, !(succeeded && intact));
            }
            let lost = has_expired(&mut operator, set.lease).await?;
            count(Measurement::Lost, "lease", lost);
            let versions = versions(&set.watch.output());
            let skips = versions.windows(2).any(|pair| pair[1] != pair[0] + 1);
            let behind = !set.watch.has_ended() && versions.last() < Some(&ticks);
            count(Measurement::Gap, "watch", skips);
            count(Measurement::Gap, "watch that stays behind", behind);
            for process in [
                &mut set.candidate,
                &mut set.observer,
                &mut set.watch,
                &mut set.keep_alive,
            ] {
                count(Measurement::Ended, process.name, process.has_ended());
            }
        }
        Ok(samples)
    }
}

impl Launcher<'_> {
    async fn start_set(&self, mut client: Client, home: usize) -> anyhow::Result<Set> {
        let prefix = self.prefix;
        let (lock, election) = (
            format!("{prefix}job{home}"),
            format!("{prefix}office{home}"),
        );
        let path = |name: &str| self.dir.join(name).display().to_string();
        let (running, gate) = (path(&format!("job{home}")), path("gate"));
        let ttl = format!("--ttl={}", self.ttl);
        let job = |script| {
            [
                "lock", &ttl, &lock, "--", "sh", "-c", script, "sh", &running, &gate,
            ]
        };
        let grant = client.lease_grant(self.ttl.into(), None);
        let lease = timeout(REQUEST_TIMEOUT, grant).await??.id();
        let (id, tick) = (format!("{lease:x}"), format!("{prefix}{TICK}"));

        let mut holder = self.spawn("lock", home, &job(FIRST_JOB))?;
        let mut keep_alive = self.spawn("lease keep-alive", home, &["lease", "keep-alive", &id])?;
        let mut candidate = self.spawn("elect", home, &["elect", &election, "candidate"])?;
        let mut observer = self.spawn("elect --listen", home, &["elect", "--listen", &election])?;
        let mut watch = self.spawn("watch", home, &["watch", "--write-out=json", &tick])?;
        holder.await_output().await?;
        let keys = client.get(lock.as_str(), Some(GetOptions::new().with_prefix()));
        let keys = timeout(REQUEST_TIMEOUT, keys).await??;
        let holder_key = keys
            .kvs()
            .first()
            .context("a lock has no key")?
            .key()
            .to_vec();
        let waiter = self.spawn("lock that waits", home, &job(SECOND_JOB))?;
        for process in [&mut keep_alive, &mut candidate, &mut observer, &mut watch] {
            process.await_output().await?;
        }
        let queued = eventually_async(START_LIMIT, async || {
            let keys = client.get(lock.as_str(), Some(GetOptions::new().with_prefix()));
            matches!(timeout(REQUEST_TIMEOUT, keys).await, Ok(Ok(keys)) if keys.count() == 2)
        });
        ensure!(queued.await, "the second etcdctl lock does not wait");
        Ok(Set {
            holder,
            holder_key,
            waiter,
            candidate,
            observer,
            watch,
            keep_alive,
            lease,
        })
    }

    fn spawn(
        &self,
        name: &'static str,
        home: usize,
        arguments: &[&str],
    ) -> anyhow::Result<Process> {
        let file = format!("etcdctl-{}-m{home}", name.replace(' ', "-"));
        let output = self.dir.join(format!("{file}.out"));
        let child = Command::new("setpriv")
            .arg(format!("--regid={}", Network::pinned_group(home)))
            .args(["--clear-groups", "--pdeathsig=KILL"])
            .arg(self.etcdctl)
            .args(&self.flags)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(File::create(&output)?)
            .stderr(File::create(self.dir.join(format!("{file}.log")))?)
            .spawn()
            .context("failed to start etcdctl")?;
        Ok(Process {
            name,
            child,
            output,
        })
    }
}

impl Process {
    async fn await_output(&mut self) -> anyhow::Result<()> {
        eventually_async(START_LIMIT, async || {
            self.has_ended() || !self.output().is_empty()
        })
        .await;
        let log = fs::read_to_string(self.output.with_extension("log"))?;
        ensure!(
            !self.output().is_empty(),
            "etcdctl {} did not start: {log}",
            self.name
        );
        Ok(())
    }

    fn has_ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    fn output(&self) -> String {
        fs::read_to_string(&self.output).unwrap_or_default()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail only for a process that has ended.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// The versions in the output of `watch --write-out=json`.
fn versions(output: &str) -> Vec<i64> {
    let mut versions = Vec::new();
    for response in output.lines().flat_map(serde_json::from_str::<Value>) {
        let events = response["Events"].as_array().into_iter().flatten();
        versions.extend(events.filter_map(|event| event["kv"]["version"].as_i64()));
    }
    versions
}
