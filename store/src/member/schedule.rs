//! Takes the member's scheduled snapshots, uploads them, and deletes the expired ones.
//!
//! A file is what the Snapshot RPC sends, inside an age file if there are recipients. Every member keeps its own.

use std::io::{self, BufWriter};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use faults::Backoff;
use futures::StreamExt as _;
use jiff::Timestamp;
use snapshots::encryption::Note;
use snapshots::ledger::Ledger;
use snapshots::name::{Kind, Name, store_id};
use snapshots::schedule::{self, CHECK_INTERVAL};
use snapshots::{directory, encryption};
use tokio::sync::{mpsc, watch};

use crate::config::Schedule;
use crate::metrics::Snapshots;
use crate::rpc::{Member, backup};

/// The tag of the age stanza that names the recipients.
const STANZA: &str = "pintle-store-snapshot";

/// The ledger, and the newest snapshot if it may be uploaded.
type Taken = Option<(Ledger, Option<Name>)>;

struct Rounds {
    member: Arc<Member>,
    settings: Schedule,
    metrics: Snapshots,
}

/// Runs until it is dropped. The uploads run beside the snapshots, so that a bucket that hangs delays none.
pub(super) async fn run(member: Arc<Member>, settings: Schedule, metrics: Snapshots) {
    // An alert needs a series even if nothing ever succeeds.
    let storages = ["local"]
        .into_iter()
        .chain(settings.s3.bucket.as_ref().map(|_| "s3"));
    storages.for_each(|it| metrics.last_success.with_label_values(&[it]).set(0));
    let rounds = Rounds {
        member,
        settings,
        metrics,
    };
    let (sender, taken) = watch::channel(None);
    tokio::join!(rounds.keep_taking(sender), rounds.keep_uploading(taken));
}

impl Rounds {
    async fn keep_taking(&self, taken: watch::Sender<Taken>) {
        let (mut ledger, mut backoff) = (None, schedule::backoff(self.settings.interval));
        loop {
            let outcome = self.round(&mut ledger, &taken).await;
            let wait = self
                .settle(outcome, &mut backoff)
                .unwrap_or_else(|wait| wait);
            tokio::time::sleep(wait.min(CHECK_INTERVAL)).await;
        }
    }

    async fn keep_uploading(&self, mut taken: watch::Receiver<Taken>) {
        let mut backoff = schedule::backoff(self.settings.interval);
        while taken.changed().await.is_ok() {
            let Some((ledger, newest)) = taken.borrow_and_update().clone() else {
                continue;
            };
            let outcome = self.sync_bucket(newest.as_ref(), &ledger).await;
            if let Err(wait) = self.settle(outcome, &mut backoff) {
                tokio::time::sleep(wait).await;
                taken.mark_changed();
            }
        }
    }

    /// Reports a failure, and returns the time until the next attempt.
    fn settle<T>(&self, outcome: anyhow::Result<T>, backoff: &mut Backoff) -> Result<T, Duration> {
        outcome.inspect(|_| backoff.reset()).map_err(|error| {
            let error = format!("{error:#}");
            tracing::warn!(error, retry_in = ?backoff.delay(), "failed to back up the store");
            self.metrics.failures.inc();
            backoff.next_delay()
        })
    }

    /// Does what is due, and returns the time until the next snapshot. The first round opens the ledger.
    async fn round(
        &self,
        ledger: &mut Option<Ledger>,
        taken: &watch::Sender<Taken>,
    ) -> anyhow::Result<Duration> {
        let ledger = match ledger {
            Some(ledger) => ledger,
            None => ledger.insert(Ledger::open(&self.member.directory, Vec::new())?),
        };
        let files = directory::entries(&self.settings.dir)?;
        let names = files.iter().map(|path| directory::file_name(path));
        let mut own = ledger.order(&Vec::from_iter(names.filter_map(|it| Name::parse(&it))));
        let is_outdated = own.last().is_some_and(|it| !self.has_recipients(it));
        let mut saved = Ok(());
        if is_outdated || self.remaining(own.last()).is_zero() {
            saved = self.save().await.map(|name| {
                ledger.add(name.clone(), self.settings.retention);
                own.push(name);
            });
        }
        let newest = own.last();
        let offered = newest.filter(|it| self.has_recipients(it)).cloned();
        taken.send_if_modified(|before| {
            let is_new = before.as_ref().is_none_or(|(_, name)| *name != offered);
            *before = Some((ledger.clone(), offered));
            is_new
        });
        let pruned = newest.map_or(Ok(()), |newest| self.prune(newest, &own));
        saved.and(ledger.save()).and(pruned)?;
        Ok(self.remaining(newest))
    }

    fn remaining(&self, newest: Option<&Name>) -> Duration {
        let newest = newest.map(|it| it.created);
        schedule::remaining(self.settings.interval, newest, &self.member.directory)
    }

    /// Whether a snapshot is readable, and encrypted to the present recipients and no others.
    fn has_recipients(&self, name: &Name) -> bool {
        let read = || encryption::note(std::fs::File::open(self.path(name))?, STANZA);
        read().is_ok_and(|note| {
            note.map(|it| it.recipients).unwrap_or_default() == self.settings.recipients
        })
    }

    /// Writes a snapshot. The file appears only when it is complete and durable.
    async fn save(&self) -> anyhow::Result<Name> {
        // Otherwise it would be dated after writes that it lacks. A sole member has all, even on a full disk.
        if self.member.members.borrow().iter().count() > 1 {
            let confirmed = self.member.linearizable().await;
            confirmed.map_err(|_| anyhow!("no quorum confirms that this member is up to date"))?;
        }
        let name = Name {
            created: Timestamp::from_millisecond(Timestamp::now().as_millisecond())?,
            kind: Kind::Scheduled,
            cluster: store_id(self.member.identity.cluster_id),
            member: store_id(self.member.identity.member_id),
        };
        let (
            path,
            Schedule {
                dir, recipients, ..
            },
        ) = (self.path(&name), self.settings.clone());
        let failed = format!("failed to write {}", path.display());
        // The writer fails if this future is dropped, since the queue then closes before the last message.
        let (queue, mut queued) = mpsc::channel(16);
        let writer = tokio::task::spawn_blocking(move || {
            osutil::fs::create_private_dir(&dir)?;
            let partial = directory::partial(&dir)?;
            let mut out = BufWriter::new(partial.as_file());
            let body = Vec::new();
            encryption::write(&mut out, STANZA, &Note { recipients, body }, |out| {
                loop {
                    let Some(piece) = queued.blocking_recv().ok_or(io::ErrorKind::Interrupted)?
                    else {
                        return out.flush();
                    };
                    let piece: proto::etcdserverpb::SnapshotResponse = piece;
                    // The store may share the disk.
                    osutil::fs::check_room(&dir, piece.remaining_bytes)?;
                    out.write_all(&piece.blob)?;
                }
            })?;
            drop(out);
            partial.as_file().sync_all()?;
            partial.persist(&path)?;
            tracing::info!(path = %path.display(), "saved a snapshot");
            anyhow::Ok(osutil::fs::sync_name(&path)?)
        });
        let mut pieces = backup::stream(self.member.clone());
        loop {
            let piece = pieces.next().await.transpose();
            let piece =
                piece.map_err(|why| anyhow!("failed to read the store: {}", why.message()))?;
            let is_last = piece.is_none();
            if queue.send(piece).await.is_err() || is_last {
                break;
            }
        }
        writer.await?.context(failed)?;
        Ok(name)
    }

    fn prune(&self, newest: &Name, own: &[Name]) -> anyhow::Result<()> {
        self.note_success("local", newest);
        for expired in newest.expired(own.to_vec(), self.settings.retention) {
            let path = self.path(&expired);
            std::fs::remove_file(&path)
                .with_context(|| format!("failed to remove {}", path.display()))?;
        }
        Ok(())
    }

    /// Uploads the newest snapshot. Until there is one, it only checks that the bucket can be listed.
    async fn sync_bucket(&self, newest: Option<&Name>, ledger: &Ledger) -> anyhow::Result<()> {
        let Some(s3) = self.settings.s3.client()? else {
            return Ok(());
        };
        let stored: Vec<Name> = s3.list().await?.into_iter().map(|it| it.0).collect();
        if let Some(name) = newest {
            schedule::upload(&s3, &self.path(name), name, &stored, ledger).await?;
            self.note_success("s3", name);
            schedule::prune(&s3, name, &stored, ledger, self.settings.retention).await?;
        }
        Ok(())
    }

    fn path(&self, name: &Name) -> PathBuf {
        self.settings.dir.join(name.to_string())
    }

    fn note_success(&self, storage: &str, name: &Name) {
        let gauge = self.metrics.last_success.with_label_values(&[storage]);
        gauge.set(name.created.as_second());
    }
}
