//! The directory of a migration.
//!
//! ```text
//! state.json    the durable state, replaced atomically
//! seed.db       the snapshot from which the target is restored; *.part while it is made
//! spool/        the revisions that the target does not have yet
//! report        the last line that `run` printed
//! run.lock      locked by the command that may change the state
//! switch.lock   locked by a waiting `switch`, and abort.lock by a waiting `abort`
//! switching.lock  locked by `run` before it obeys `switch`, which cannot give up from then on
//! ```
//!
//! Requests are locks so that they end with their command: none can be left over for a later run.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use osutil::fs::Durability;
use serde::{Deserialize, Serialize};

use super::error::{Error, Result};
use super::gateways::Gateways;

/// The format of `state.json`.
const VERSION: u32 = 1;
const STATE: &str = "state.json";
const REPORT: &str = "report";
pub(super) const SEED: &str = "seed.db";
pub(super) const SEED_PART: &str = "seed.part";
pub(super) const SNAPSHOT_PART: &str = "snapshot.part";
pub(super) const SPOOL: &str = "spool";
pub(super) const SWITCHING: &str = "switching.lock";
pub(super) const RUN: &str = "run.lock";
pub(super) const SWITCH: &str = "switch.lock";
pub(super) const ABORT: &str = "abort.lock";

/// How far a migration has come, in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Phase {
    /// Nothing is left to undo, and the next run starts anew.
    Aborted,
    /// The seed is being made.
    #[default]
    Seeding,
    /// The source serves, and the target is closed.
    Following,
    /// The source may be fenced and the gateways closed. After an interruption that is undone.
    Fencing,
    /// The target may be open, so the only way is forward.
    Opening,
    /// The target is open, and the gateways are being moved.
    Moving,
    Done,
}

impl Phase {
    /// Whether the gateways may be closed.
    pub(super) fn is_switching(self) -> bool {
        matches!(self, Self::Fencing | Self::Opening | Self::Moving)
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct State {
    version: u32,
    pub(super) phase: Phase,
    /// Names the migration in the source's alarms, the target's user and the gateways.
    pub(super) id: u64,
    /// The password of that user.
    pub(super) password: String,
    pub(super) source_cluster: u64,
    pub(super) target_cluster: u64,
    pub(super) target: Vec<String>,
    pub(super) gateways: Gateways,
    pub(super) seed: Seed,
    /// Whether the target stops the clocks of leases until it opens, as Pintle does.
    pub(super) suspends_leases: bool,
    /// The last revision of the source, from `Opening` on.
    pub(super) last_revision: i64,
    /// The ID and TTL of each lease at that revision, unless the target suspends leases.
    #[serde(default)]
    pub(super) leases: Vec<(i64, i64)>,
    /// How many switches have begun. A request that raises or clears the alarm of one can arrive after it was undone.
    pub(super) switches: u64,
    /// A member of the source that serves the v2 API, from `Fencing` on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) v2_endpoint: Option<String>,
}

/// What the source's snapshot held.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Seed {
    pub(super) auth_enabled: bool,
    pub(super) auth_revision: u64,
    /// The pairs of user and role that the seed withholds.
    pub(super) grants: Vec<(String, String)>,
    /// Whether it has the keyless record of `--bump-revision`, which only etcd's HashKV covers.
    pub(super) is_bumped: bool,
}

impl State {
    pub(super) fn new(source_cluster: u64) -> Result<Self> {
        let random = || getrandom::u64().map_err(Error::Random);
        Ok(Self {
            version: VERSION,
            id: random()?,
            password: format!("{:016x}{:016x}", random()?, random()?),
            source_cluster,
            ..Self::default()
        })
    }

    /// The only user with rights at the closed target.
    pub(super) fn user(&self) -> String {
        format!("migration-{:016x}", self.id)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Directory<'a>(pub(super) &'a Path);

impl Directory<'_> {
    /// Creates the directory if need be, and takes the lock of `run`.
    pub(super) async fn claim(self) -> Result<File> {
        osutil::fs::create_private_dir(self.0).map_err(Error::file(self.0))?;
        let is_empty = fs::read_dir(self.0)
            .map_err(Error::file(self.0))?
            .next()
            .is_none();
        let is_own =
            self.path(STATE).exists() || self.path(RUN).exists() && !self.path(SEED).exists();
        if !is_empty && !is_own {
            return Err(Error::NoMigration(self.0.to_owned()));
        }
        let file = self.open(RUN)?;
        // Another command's `is_locked` has the lock for a moment.
        for _ in 0..10 {
            match file.try_lock() {
                Ok(()) => return Ok(file),
                Err(TryLockError::WouldBlock) => {
                    tokio::time::sleep(Duration::from_millis(20)).await
                }
                Err(TryLockError::Error(why)) => return Err(Error::File(self.path(RUN), why)),
            }
        }
        Err(Error::Running)
    }

    pub(super) fn path(self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(super) fn load(self) -> Result<State> {
        let path = self.path(STATE);
        let content = match fs::read(&path) {
            Err(why) if why.kind() == ErrorKind::NotFound => {
                return Err(Error::NoMigration(self.0.to_owned()));
            }
            content => content.map_err(Error::file(&path))?,
        };
        let damaged = |why: serde_json::Error| Error::File(path.clone(), why.into());
        let json: serde_json::Value = serde_json::from_slice(&content).map_err(damaged)?;
        if json["version"] != VERSION {
            return Err(Error::Version(json["version"].to_string()));
        }
        serde_json::from_value(json).map_err(damaged)
    }

    /// Enters a phase durably. After an error, the disk may have either phase.
    pub(super) fn save(self, state: &mut State, phase: Phase) -> Result<()> {
        state.phase = phase;
        let path = self.path(STATE);
        let json = serde_json::to_vec_pretty(state).map_err(io::Error::from);
        let written = json.and_then(|json| osutil::fs::write_private(&path, &json));
        written.map_err(Error::file(&path))
    }

    /// Waits for a lock.
    pub(super) fn lock(self, name: &str) -> Result<File> {
        let file = self.open(name)?;
        file.lock().map_err(Error::file(&self.path(name)))?;
        Ok(file)
    }

    pub(super) fn is_locked(self, name: &str) -> bool {
        let file = File::open(self.path(name));
        file.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    pub(super) fn report(self) -> String {
        fs::read_to_string(self.path(REPORT)).unwrap_or_default()
    }

    /// Leaves a line for the other commands. A migration does not depend on it, so errors are ignored.
    pub(super) fn set_report(self, line: &str) {
        let _ = osutil::fs::replace(
            &self.path(REPORT),
            line.as_bytes(),
            0o600,
            Durability::Cached,
        );
    }

    pub(super) fn remove_spool(self) -> Result<()> {
        let spool = self.path(SPOOL);
        if spool.exists() {
            fs::remove_dir_all(&spool).map_err(Error::file(&spool))?;
        }
        Ok(())
    }

    /// Removes the copies of the data.
    pub(super) fn remove_copies(self) -> Result<()> {
        self.remove_spool()?;
        for path in [SEED, SEED_PART, SNAPSHOT_PART].map(|name| self.path(name)) {
            if path.exists() {
                fs::remove_file(&path).map_err(Error::file(&path))?;
            }
        }
        Ok(())
    }

    fn open(self, name: &str) -> Result<File> {
        let path = self.path(name);
        File::create(&path).map_err(Error::file(&path))
    }
}

#[test]
fn a_state_of_version_1_is_read_whole() {
    let text = include_str!("state-1.json");
    let dir = tempfile::tempdir().unwrap();
    let directory = Directory(dir.path());
    fs::write(directory.path(STATE), text).unwrap();
    let state = directory.load().unwrap();
    // Only the command that made the seed has read this field.
    let text = text.replace(",\n    \"has_v2_keys\": false", "");
    assert_eq!(
        serde_json::to_string_pretty(&state).unwrap(),
        text.trim_end()
    );
}
