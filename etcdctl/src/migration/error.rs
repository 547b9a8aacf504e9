//! Why a migration stops. Each message gives the cause, and then the remedy.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tonic::Status;

use crate::client::status;

pub(super) type Result<T, E = Error> = std::result::Result<T, E>;

const START_OVER: &str =
    "start over with `migration abort`, `migration run` and a target restored from the new seed";
const RESUME: &str = "repeat `migration run`";

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to use {}: {}", .0.display(), .1)]
    File(PathBuf, io::Error),
    #[error("failed to get random bytes: {0}")]
    Random(getrandom::Error),
    #[error("failed to hash the migration's password: {0}")]
    Password(#[from] bcrypt::BcryptError),
    #[error("{} holds no migration; `migration run` starts one in a new or empty directory", .0.display())]
    NoMigration(PathBuf),
    #[error(
        "the migration's state has version {0}, which this release cannot read; use the etcdctl that started it"
    )]
    Version(String),
    #[error("this migration is already running; see `migration status`")]
    Running,
    #[error("this migration is not running; {RESUME} first")]
    NotRunning,
    #[error("the migration has stopped during a switch, so clients may be blocked; {RESUME}\n{0}")]
    Abandoned(String),
    #[error("the migration has stopped, and the source serves; {RESUME}, or abort it\n{0}")]
    Idle(String),
    #[error("the migration has stopped: {0}")]
    Stopped(String),
    #[error("interrupted; to resume, {RESUME}")]
    Interrupted,
    #[error("ended by `migration abort`")]
    Aborted,
    #[error(
        "the target may have accepted writes, so it is too late to abort; {RESUME} to finish, then migrate back"
    )]
    TooLate,
    #[error("this directory records a finished migration to another target; use a new directory")]
    Finished,
    #[error("failed to call {method} at the {side}: {}; when that is resolved, repeat the command", status::rpc(.why))]
    Call {
        side: &'static str,
        method: &'static str,
        why: Box<Status>,
    },
    #[error(
        "the source refuses the migration: {0}; give --user or --cert of a user with the root role, \
        and check that --endpoints names the source, not the target"
    )]
    Rights(String),
    #[error(
        "the {side} of this migration is cluster {wanted:x}, but cluster {found:x} answers; check its endpoints"
    )]
    OtherCluster {
        side: &'static str,
        wanted: u64,
        found: u64,
    },
    #[error("the source has the alarm {0}, from a fault or another migration; resolve that first")]
    Alarm(String),
    #[error("the source is no longer fenced; do not disarm alarms during a switch, and {RESUME}")]
    Unfenced,
    #[error(
        "failed to read the auth revision from the source's /metrics: {0}; etcd 3.4.8 and later serve it on the client port"
    )]
    AuthRevision(String),
    #[error(
        "the source's users, roles or auth setting have changed since the snapshot; {START_OVER}"
    )]
    AuthChanged,
    #[error(
        "the keys of the v2 API cannot carry over: {0}; change that, or give --discard-v2-keys, and {RESUME}"
    )]
    V2Keys(String),
    #[error(
        "the source has keys of the v2 API, which the target at {0} does not serve; \
        restart its members with --enable-v2, or give --discard-v2-keys, and {RESUME}"
    )]
    V2NotServed(String),
    #[error(
        "the target's v2 indexes would repeat the source's: the source did not serve v2 at the \
        snapshot; give --discard-v2-keys and {RESUME}, or {START_OVER}"
    )]
    V2Index,
    #[error("failed to use the v2 API at {0}: {1}; when that is resolved, {RESUME}")]
    V2Call(String, String),
    #[error(
        "a client has written the v2 key {0:?} at the source itself during the switch; \
        send it through a gateway, as by Patroni's `use_proxies: true` and a restart, or stop it, and {RESUME}"
    )]
    V2Client(String),
    #[error("the v2 key {0:?} has expired at the target during the switch; {RESUME}")]
    V2Expired(String),
    #[error(
        "clients are still connected to the source itself (watch and renewal streams: {0}), and would keep locks that \
        others get at the target; send them through a gateway or stop them, and {RESUME}\n\
        A client may have been overlooked, or have found the members by itself: turn off AutoSyncInterval in etcd's \
        Go client, and set Patroni's `use_proxies: true` and Vault's `sync = \"false\"`, and restart them. `migration run --leave-clients-behind` switches anyway."
    )]
    Clients(u64),
    #[error(
        "failed to ask the source's member at {0} for its clients and v2 keys: {1}; name a URL of it that serves HTTP in \
        --endpoints, remove it if it is dead, or give --leave-clients-behind and --discard-v2-keys, and {RESUME}"
    )]
    Member(String, anyhow::Error),
    #[error("failed to make the seed: {0}; when that is resolved, {RESUME}")]
    Seed(#[from] store::snapshot::Error),
    #[error(
        "the target at {0} is not empty, or was not restored from this migration's seed; \
        restore seed.db into a new data directory on each member, and {RESUME}"
    )]
    NotSeeded(String),
    #[error("the target has {members} members, but --target reaches {reached}; name each one")]
    Members { members: usize, reached: usize },
    #[error(
        "a compaction of the source has overtaken the migration, which needs revision {0}; \
        let the source keep more history, and {START_OVER}"
    )]
    Overtaken(i64),
    #[error("the source ended the watch: {0}; {RESUME}")]
    Watch(String),
    #[error(
        "the target refuses revision {0}: {1}; restart it with a higher --max-txn-ops, --max-request-bytes or \
        --quota-backend-bytes, disarm its alarms, and {RESUME}"
    )]
    Limit(i64, String),
    #[error("the target differs from the source at revision {0}; {START_OVER}")]
    Diverged(i64),
    #[error(
        "the target has lost revision {0} during the switch; start it with the data that it had, and {RESUME}"
    )]
    Regressed(i64),
    #[error(
        "the hash of revision {revision} differs: the source has {wanted}, and {member} has {found}; \
        compare the source's members with `endpoint hashkv --cluster`, and {START_OVER}"
    )]
    Hash {
        revision: i64,
        member: String,
        wanted: String,
        found: String,
    },
    #[error("lease {0:x} differs between source and target; {START_OVER}")]
    Lease(i64),
    #[error(
        "lease {0:x} ran out at the target while nothing renewed it; stop the target, {RESUME}, and start the target again"
    )]
    Overdue(i64),
    #[error(
        "the source's simple tokens would hang at the target, whose Raft index is {0} lower; \
        restart the target with --auth-token=jwt,..., and {RESUME}"
    )]
    Tokens(u64),
    #[error(transparent)]
    Token(#[from] store::switchover::Error),
    #[error(
        "failed to control the gateway at {0}: {1}; check its log, --migration-addr and token, and repeat the command"
    )]
    Gateway(String, String),
    #[error(
        "the switch did not finish within {0:?}; {RESUME}, with a higher --switch-timeout if need be"
    )]
    SwitchTimeout(Duration),
    #[error(
        "the leases and v2 keys alone would pause the clients for {0:.1?}, so the switch was not begun; \
        {RESUME} with a --switch-timeout above the present {1:?}"
    )]
    LongPause(Duration, Duration),
    #[error(
        "the target did not catch up within {0:?}, and the migration goes on following; \
        repeat this when all its members run and the source writes less, or with a higher --catch-up-timeout\n{1}"
    )]
    Behind(Duration, String),
    #[error("failed to write to {}: {}; the source serves: make room there, and {RESUME}", .0.display(), .1)]
    Spool(PathBuf, io::Error),
    #[error(
        "{0}\nThe switch could not be undone, so clients may be blocked until `migration run` or `migration abort` succeeds: {1}"
    )]
    NotUndone(Box<Error>, Box<Error>),
}

impl Error {
    pub(super) fn file(path: &Path) -> impl Fn(io::Error) -> Self {
        move |why| Self::File(path.to_owned(), why)
    }

    /// The status of a failed call.
    pub(super) fn status(&self) -> Option<&Status> {
        match self {
            Self::Call { why, .. } => Some(why),
            _ => None,
        }
    }

    /// Whether a server has answered with a message that contains `text`.
    pub(super) fn says(&self, text: &str) -> bool {
        self.status()
            .is_some_and(|why| why.message().contains(text))
    }
}

// Parts of etcd's error messages.
pub(super) const AUTH_DISABLED: &str = "authentication is not enabled";
pub(super) const AUTH_FAILED: &str = "authentication failed";
pub(super) const COMPACTED: &str = "required revision has been compacted";
pub(super) const FUTURE_REVISION: &str = "required revision is a future revision";
pub(super) const LEASE_EXISTS: &str = "lease already exists";
pub(super) const LEASE_NOT_FOUND: &str = "lease not found";
pub(super) const USER_NOT_FOUND: &str = "user name not found";

/// Turns the server's error with this text into `None`.
pub(super) fn unless<T>(text: &str, outcome: Result<T>) -> Result<Option<T>> {
    match outcome {
        Err(error) if error.says(text) => Ok(None),
        outcome => outcome.map(Some),
    }
}
