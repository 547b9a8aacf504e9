//! Pauses pods with the cgroup freezer, which their processes cannot notice.
//!
//! No pod stays paused if the node's process is killed: a shell that outlives it thaws them when its pipe closes. If
//! that is killed too, the next start finds them in a file.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use parking_lot::Mutex;
use tokio::process::{Child, Command};

const MOUNT: &str = "/sys/fs/cgroup";
const CLASSES: [&str; 3] = ["kubepods", "kubepods/burstable", "kubepods/besteffort"];
/// A process that waits for a disk is frozen only afterwards.
const FREEZE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Longer than any probe takes.
const REMEMBERED_FOR: Duration = Duration::from_secs(60 * 60);
/// Waits for the end of its input, and writes its first argument into the files that the others name.
const WATCHDOG: &str = r#"trap '' HUP INT TERM; read -r _; for file do echo "$0" >"$file"; done"#;

/// The pauses of one node.
pub(super) struct Pauses {
    /// The directory of the node's cgroups in the hierarchy with the freezer.
    root: PathBuf,
    freezer: Freezer,
    /// Lists the control files of the paused pods.
    record: PathBuf,
    /// When each pod was last thawed, by UID; `None` while it is paused.
    pods: Mutex<HashMap<String, Option<Instant>>>,
}

/// The names and words of a version of cgroups.
#[derive(Clone, Copy)]
struct Freezer {
    control: &'static str,
    freeze: &'static str,
    thaw: &'static str,
    /// The file that has the line `frozen` once all processes are.
    state: &'static str,
    frozen: &'static str,
}

/// Pods that are paused until this is dropped.
pub(super) struct Paused<'a> {
    pauses: &'a Pauses,
    uids: Vec<String>,
    controls: Vec<PathBuf>,
    _watchdog: Option<Child>,
}

impl Pauses {
    pub(super) fn new(cgroup_root: String, work_dir: &Path) -> Self {
        let mount = Path::new(MOUNT);
        let (hierarchy, freezer) = if mount.join("cgroup.controllers").exists() {
            let freezer = Freezer {
                control: "cgroup.freeze",
                freeze: "1",
                thaw: "0",
                state: "cgroup.events",
                frozen: "frozen 1",
            };
            (mount.to_owned(), freezer)
        } else {
            let freezer = Freezer {
                control: "freezer.state",
                freeze: "FROZEN",
                thaw: "THAWED",
                state: "freezer.state",
                frozen: "FROZEN",
            };
            (mount.join("freezer"), freezer)
        };
        Self {
            root: hierarchy.join(cgroup_root.trim_start_matches('/')),
            freezer,
            record: work_dir.join("paused"),
            pods: Mutex::default(),
        }
    }

    pub(super) fn was_paused(&self, uid: &str, since: Instant) -> bool {
        self.pods
            .lock()
            .get(uid)
            .is_some_and(|thawed| thawed.is_none_or(|it| it >= since))
    }

    /// Whether a pod has processes in the cgroup that would be frozen.
    pub(super) fn has_processes(&self, uid: &str) -> bool {
        self.cgroup(uid).is_some_and(|it| is_populated(&it))
    }

    /// Returns once all processes of these pods stand still.
    pub(super) async fn pause(&self, uids: Vec<String>) -> anyhow::Result<Paused<'_>> {
        let cgroups = Vec::from_iter(uids.iter().filter_map(|uid| self.cgroup(uid)));
        let controls = Vec::from_iter(cgroups.iter().map(|it| it.join(self.freezer.control)));
        let watchdog = if controls.is_empty() {
            None
        } else {
            Some(self.watch_over(&controls)?)
        };
        let mut pods = self.pods.lock().clone();
        pods.retain(|_, thawed| thawed.is_some_and(|it| it.elapsed() < REMEMBERED_FOR));
        pods.extend(uids.iter().map(|uid| (uid.clone(), None)));
        *self.pods.lock() = pods;
        let paused = Paused {
            pauses: self,
            uids,
            controls,
            _watchdog: watchdog,
        };
        let deadline = Instant::now() + FREEZE_TIMEOUT;
        // With cgroup v1 the order has to be repeated until it succeeds.
        while !self.freeze(&cgroups)? {
            ensure!(
                Instant::now() < deadline,
                "a pod's process cannot be paused: it may be waiting for a disk"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(paused)
    }

    /// Thaws the pods that a killed process has left paused.
    pub(super) fn thaw_left(&self) {
        for control in fs::read_to_string(&self.record).unwrap_or_default().lines() {
            self.thaw(Path::new(control));
        }
    }

    fn watch_over(&self, controls: &[PathBuf]) -> anyhow::Result<Child> {
        let lines = String::from_iter(controls.iter().map(|it| format!("{}\n", it.display())));
        fs::write(&self.record, lines)
            .with_context(|| format!("failed to write {}", self.record.display()))?;
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-c", WATCHDOG, self.freezer.thaw])
            .args(controls);
        shell
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        // After a normal end it must not thaw the pods in the middle of the next pause.
        shell
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .context("failed to run /bin/sh")
    }

    /// Returns whether all are frozen.
    fn freeze(&self, cgroups: &[PathBuf]) -> anyhow::Result<bool> {
        let mut are_frozen = true;
        for cgroup in cgroups {
            let state = fs::write(cgroup.join(self.freezer.control), self.freezer.freeze)
                .and_then(|()| fs::read_to_string(cgroup.join(self.freezer.state)));
            match state {
                Ok(state) => are_frozen &= state.lines().any(|it| it == self.freezer.frozen),
                // The pod has ended.
                Err(_) if !cgroup.exists() => {}
                Err(error) => {
                    return Err(error)
                        .with_context(|| format!("failed to freeze {}", cgroup.display()));
                }
            }
        }
        Ok(are_frozen)
    }

    fn thaw(&self, control: &Path) {
        if let Err(error) = fs::write(control, self.freezer.thaw)
            && control.exists()
        {
            tracing::warn!(%error, "failed to thaw {}", control.display());
        }
    }

    fn cgroup(&self, uid: &str) -> Option<PathBuf> {
        CLASSES
            .iter()
            .map(|class| self.root.join(class).join(format!("pod{uid}")))
            .find(|it| it.exists())
    }
}

impl Drop for Paused<'_> {
    fn drop(&mut self) {
        for control in &self.controls {
            self.pauses.thaw(control);
        }
        let now = Some(Instant::now());
        self.pauses
            .pods
            .lock()
            .extend(self.uids.drain(..).map(|uid| (uid, now)));
        // It is missing if no pod was paused.
        let _ = fs::remove_file(&self.pauses.record);
    }
}

fn is_populated(cgroup: &Path) -> bool {
    let mut below = fs::read_dir(cgroup)
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path());
    fs::read(cgroup.join("cgroup.procs")).is_ok_and(|it| !it.is_empty())
        || below.any(|it| it.is_dir() && is_populated(&it))
}
