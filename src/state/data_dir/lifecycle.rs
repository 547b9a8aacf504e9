//! The lifecycle of a data directory: what it is, and what may be done with it.
//!
//! ```text
//!        ┌─ up ──────────────────────────┐
//! new ───┼─ join ─▶ joining-server ──────┴─▶ server ─ server remove ─▶ removed
//!        └─ join ─▶ joining-node ──────────▶ node
//!
//! any ─ snapshot restore, import ─▶ restoring ─▶ server
//! any ─ server reset ─▶ left, which is as new but refuses `up`; new, if it was its cluster's only server
//! any ─ down --purge ─▶ new
//! ```
//!
//! A step is recorded before it creates anything, so a store or key that is absent later is known to be lost, and is
//! never made again. A directory of an earlier release has no record: its files show its state, which its first start
//! records.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, anyhow, bail, ensure};
use serde::{Deserialize, Serialize};

use super::membership::{Membership, Peer};
use super::replacement::READY;
use super::{KUBECONFIG, MEMBER, NODE_CREDENTIALS, SERVER_KEY, VOLUMES, command, volumes};

/// The record's name in the data directory.
pub(super) const NAME: &str = "pintle.state";
/// The keys that cannot be replaced. Every certificate can be issued again with them.
const KEYS: [&str; 4] = [
    "pki/ca.key",
    "pki/etcd/ca.key",
    "pki/front-proxy-ca.key",
    SERVER_KEY,
];

/// What a data directory is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    /// It has no cluster. A first start that failed may have left keys.
    New,
    /// It may have a cluster's keys, and has no store yet.
    JoiningServer,
    /// It has none or only some of a node's credentials.
    JoiningNode,
    /// It has had a store.
    Server,
    Node,
    /// Its store is no member of the cluster any more.
    Removed,
    /// It was reset, and its cluster has other machines.
    Left,
    /// A restore is committed and not finished. The restore's own files record this.
    Restoring,
}

#[derive(Serialize, Deserialize)]
struct Record {
    state: State,
}

/// A data directory at the time when it was read.
pub(crate) struct Lifecycle {
    path: PathBuf,
    recorded: Option<State>,
    state: State,
    has_store: bool,
    peer: Option<Peer>,
}

impl Lifecycle {
    /// Reads the record and compares it with the files. Nothing is written; a missing directory is new.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let has = |name: &str| path.join(name).exists();
        let recorded = read_record(path)?;
        // A damaged membership record fails the start, which reads it again, and must not prevent a reset.
        let peer = Membership::read(path).ok().and_then(|it| it.peer);
        // The store itself explains why it does not open the data of another etcd.
        let has_store = store::datadir::wal_of(&path.join("store")).is_some()
            || path.join(MEMBER).join("snap").exists();
        let has_joined = peer.as_ref().is_some_and(|it| it.initial_cluster.is_some());
        let state = match recorded {
            _ if has(READY) => State::Restoring,
            Some(State::Removed) => State::Removed,
            Some(State::Server | State::Restoring) => State::Server,
            Some(State::Node | State::JoiningNode) if !(has_store && has(SERVER_KEY)) => {
                match has(NODE_CREDENTIALS) {
                    true => State::Node,
                    false => State::JoiningNode,
                }
            }
            _ if has_store => State::Server,
            Some(state) => state,
            None if has_joined && !has(KUBECONFIG) => State::JoiningServer,
            None if peer.is_some() || has(SERVER_KEY) => State::Server,
            None if has(NODE_CREDENTIALS) => State::Node,
            None => State::New,
        };
        Ok(Self {
            path: path.to_owned(),
            recorded,
            state,
            has_store,
            peer,
        })
    }

    pub(crate) fn state(&self) -> State {
        self.state
    }

    /// Whether it is a server's, whether or not that can start.
    pub(crate) fn is_server(&self) -> bool {
        use State::{JoiningServer, Removed, Restoring, Server};
        matches!(self.state, JoiningServer | Server | Removed | Restoring)
    }

    /// Whether it belongs to a cluster, as a server or as a node.
    pub(crate) fn has_cluster(&self) -> bool {
        self.is_server() || self.state == State::Node
    }

    /// Whether it is a server's whose store is gone.
    pub(crate) fn has_lost_store(&self) -> bool {
        self.state == State::Server && !self.has_store
    }

    /// Whether the cluster that it belongs or belonged to has a server elsewhere.
    pub(crate) fn has_other_servers(&self) -> bool {
        match self.state {
            State::New | State::Restoring => false,
            State::Server => self.peer.as_ref().is_some_and(|it| !it.others.is_empty()),
            _ => true,
        }
    }

    /// Checks that `pintle up` may run on it: as the server that it is, or as the first of a new cluster.
    pub(crate) fn check_up(&self) -> anyhow::Result<()> {
        let (shown, join) = (self.path.display(), command("join", &self.path));
        match self.state {
            State::Node => bail!("{shown} belongs to a worker node: start it with {join}"),
            State::Left => bail!(
                "{shown} has left its cluster: join with {} and a new token, or run {} before you start a new cluster",
                join,
                command("down --purge", &self.path)
            ),
            // It checks with its peers again: the one that rejected it may have been a minority that was recovered by
            // mistake.
            State::Removed if self.has_store && self.peer.is_some() => self.check_keys(),
            _ => self.check_intact(),
        }
    }

    /// Checks that it is a working server's, for the commands that use its store or its API server.
    pub(crate) fn check_server(&self) -> anyhow::Result<()> {
        self.check_intact()?;
        let shown = self.path.display();
        match self.state {
            State::Server => Ok(()),
            State::JoiningServer | State::Restoring => bail!(
                "the server in {shown} has not started yet: start it with its service or with {}",
                command("up", &self.path)
            ),
            _ => bail!(
                "{shown} is not the data directory of a server: run this on a server, with its --data-dir"
            ),
        }
    }

    /// Checks that nothing is missing or half done that a start cannot make up for.
    pub(crate) fn check_intact(&self) -> anyhow::Result<()> {
        let (shown, reset) = (self.path.display(), command("server reset", &self.path));
        // Without this, its store would create a cluster.
        let is_added = || self.peer.iter().any(|it| it.initial_cluster.is_some());
        match self.state {
            State::JoiningServer if is_added() => self.check_keys(),
            State::JoiningServer | State::JoiningNode => bail!(
                "{shown} has not finished joining a cluster: run {} again with a token, or undo the join with {reset}",
                command("join", &self.path)
            ),
            State::Removed => Err(removed(&self.path)),
            State::Server if !self.has_store => bail!(self.lost_store()),
            State::Server => self.check_keys(),
            State::New | State::Node | State::Left | State::Restoring => Ok(()),
        }
    }

    /// Checks that a server has its cluster's keys. New ones are made only for a new cluster, and for a single store
    /// without a record, such as one that was copied here.
    pub(crate) fn check_keys(&self) -> anyhow::Result<()> {
        if !self.is_server() || (self.recorded.is_none() && self.peer.is_none()) {
            return Ok(());
        }
        let Some(missing) = KEYS.iter().find(|name| !self.path.join(name).exists()) else {
            return Ok(());
        };
        bail!(
            "the cluster's key {} is missing: copy it from another server, or from a snapshot with \
             `tar -xf SNAPSHOT -C {} pki`; {} gives up this server's copy of the cluster",
            self.path.join(missing).display(),
            osutil::shell::path(&self.path),
            command("server reset", &self.path)
        )
    }

    /// Checks that the directory may join the cluster whose CA has this key as a server.
    pub(crate) fn check_server_join(&self, ca_key: Option<&str>) -> anyhow::Result<()> {
        let shown = self.path.display();
        match self.state {
            State::Node => bail!(
                "{shown} belongs to a node, and this is a server token: to make the machine a server, drain its Node \
                 and run {} first",
                command("server reset", &self.path)
            ),
            State::Server if !self.has_store => {}
            State::Server | State::Removed | State::Restoring => {
                self.check_intact()?;
                bail!("{shown} already belongs to a server")
            }
            State::New | State::JoiningServer | State::JoiningNode | State::Left => {}
        }
        let key = fs::read_to_string(self.path.join("pki/ca.key")).ok();
        ensure!(
            self.recorded.is_some()
                || key.as_deref() == ca_key
                || super::files_below(&self.path, "pki")?.is_empty(),
            "{shown} already has a pki directory: move it away, or pass another --data-dir"
        );
        Ok(())
    }

    /// Records that a new directory gets a cluster of its own, whose purge spares the volumes of earlier ones. The caller
    /// has locked the directory.
    pub(crate) fn begin_cluster(&self) -> anyhow::Result<()> {
        if self.state != State::New {
            return Ok(());
        }
        let note = || {
            let found = volumes::list(&self.path)?.into_iter();
            super::note_preexisting(&self.path, found.map(|it| format!("{VOLUMES}/{}", it.name)))
        };
        note()
            .with_context(|| format!("failed to record the volumes in {}", self.path.display()))?;
        record(&self.path, State::New)
    }

    /// Records the state that the files show, once a server or a node has started.
    pub(crate) fn confirm(&self) -> anyhow::Result<()> {
        let state = match self.state {
            State::Removed => State::Server,
            state => state,
        };
        match record(&self.path, state) {
            // A directory of an earlier release starts on a full disk, too, and is adopted by a later start.
            Err(error) if self.recorded.is_none() => {
                tracing::warn!("{error:#}");
                Ok(())
            }
            recorded => recorded,
        }
    }

    fn lost_store(&self) -> String {
        let reset = command("server reset", &self.path);
        let restore = command("snapshot restore SNAPSHOT", &self.path);
        let advice = match self.peer.as_ref().filter(|_| self.has_other_servers()) {
            Some(peer) => format!(
                "run `pintle server remove {}` on another server and {reset} here, and join again; without another \
                 server, run {restore}",
                peer.name
            ),
            None => format!("run {restore}, or {reset} to start anew with the volumes kept"),
        };
        format!(
            "this server's store is missing from {}: if it has a disk of its own, mount that; if it is lost, {advice}",
            self.path.join("store").display()
        )
    }
}

/// Records a state, unless that is the recorded one. The caller has locked the directory.
pub(crate) fn record(data_dir: &Path, state: State) -> anyhow::Result<()> {
    if read_record(data_dir).is_ok_and(|recorded| recorded == Some(state)) {
        return Ok(());
    }
    let path = data_dir.join(NAME);
    osutil::fs::write_private(&path, &serde_json::to_vec(&Record { state })?)
        .with_context(|| format!("failed to write {}", path.display()))
}

/// Records that the cluster has removed this server, and returns the error that its process ends with.
pub(crate) fn record_removal(data_dir: &Path) -> anyhow::Error {
    // Without the record, the next start learns it from the other servers again.
    if let Err(error) = record(data_dir, State::Removed) {
        tracing::warn!("{error:#}");
    }
    removed(data_dir)
}

fn removed(data_dir: &Path) -> anyhow::Error {
    anyhow!(
        "this server was removed from its cluster: run {}, which keeps its volumes; it can then join again. If \
         a server was recovered by mistake, start the others instead, and then this one again",
        command("server reset", data_dir)
    )
}

fn read_record(data_dir: &Path) -> anyhow::Result<Option<State>> {
    use io::ErrorKind::{NotADirectory, NotFound};
    let path = data_dir.join(NAME);
    let bytes = match fs::read(&path) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => return Ok(None),
        bytes => bytes.with_context(|| format!("failed to read {}", path.display()))?,
    };
    let record: Record = serde_json::from_slice(&bytes).with_context(|| {
        format!(
            "{} is damaged, or of a later release: delete it, and the next start derives it from the other files",
            path.display()
        )
    })?;
    Ok(Some(record.state))
}
