//! Lets the backups of volumes outlast their server.
//!
//! That server keeps the password and the bucket's settings in the cluster's record, encrypted to a key of each server.
//! Those keys are in no snapshot, so one that lies beside the repositories does not open them. When no such server is
//! left, another one inherits the settings, as if it had been given the flags.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Cursor, Read as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use snapshots::encryption::{self, Note};

use super::coverage;
use super::policy::{INHERITED_PASSWORD, Policy};
use crate::operations::admin::Admin;
use crate::operations::backup::deputy;
use crate::operations::backup::target::Target;
use crate::operations::cluster_record;
use crate::operations::members::{self, Role};
use crate::state::cluster_record::{Bequest, ClusterRecord};
use crate::state::data_dir::{INHERITED_SECRETS, MEMBER};

/// The private key, in the member's directory.
const KEY: &str = "pintle.backup-key";
const STANZA: &str = "pintle-backup-settings";
/// An unreachable server is replaced after its interval, within these bounds.
const PATIENCE: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(60 * 60)];
/// How often it is asked meanwhile, and how often the sealed settings are compared with their files.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// It has no `Debug`, so that it cannot end up in a log.
#[derive(PartialEq, Serialize, Deserialize)]
struct Settings {
    password: String,
    target: Target,
    /// The contents of the bucket's files.
    credentials: Option<String>,
    authorities: Option<String>,
}

/// One server's part.
#[derive(Default)]
pub(crate) struct Heir {
    last_check: Option<Instant>,
    unreachable_since: Option<Instant>,
    /// As of its last attempt to inherit.
    pub(crate) lacks_restic: bool,
}

/// The public key of a server.
pub(crate) fn key(data_dir: &Path) -> anyhow::Result<String> {
    let path = key_file(data_dir);
    encryption::ensure_identity(&path).with_context(|| format!("failed to use {}", path.display()))
}

impl Heir {
    /// Leaves this server's settings to the others, or inherits those of a lost one. `member` is its key in the record.
    pub(crate) async fn sync(
        &mut self,
        admin: &Admin,
        record: &ClusterRecord,
        member: &str,
    ) -> anyhow::Result<()> {
        let Some(own) = record.servers.get(member) else {
            return Ok(());
        };
        if own.is_deputy && deputy::principal(record).is_none() {
            return end_deputyship(&admin.data_dir, record);
        }
        let Some(bequest) = &record.volume_backups else {
            return Ok(());
        };
        let is_due = self
            .last_check
            .is_none_or(|it| it.elapsed() >= CHECK_INTERVAL);
        if is_due {
            self.last_check = Some(Instant::now());
        }
        if own.backs_up_volumes {
            return leave(admin, record, member, is_due).await;
        }
        let can_open = own
            .backup_key
            .as_ref()
            .is_some_and(|it| bequest.recipients.contains(it));
        let gone = backing_up(record);
        let is_deputy =
            deputy::principal(record).is_some() && gone.len() == 1 && deputy::has_schedule(own);
        if can_open
            && !record.is_copy
            && (gone.is_empty() || is_deputy || (is_due && self.are_lost(admin, record).await?))
        {
            let restic = crate::clients::restic::version();
            self.lacks_restic = restic.is_err();
            restic.context("cannot back the volumes up for another server")?;
            inherit(admin, bequest, member, &gone, is_deputy).await?;
        }
        Ok(())
    }

    /// Whether all servers with a schedule of backups have been unreachable for too long.
    async fn are_lost(&mut self, admin: &Admin, record: &ClusterRecord) -> anyhow::Result<bool> {
        let Some(interval) = coverage::interval(record) else {
            return Ok(false);
        };
        let (servers, backing_up) = (members::list(admin).await?, backing_up(record));
        let mut reachable = servers.iter().filter(|it| it.role != Role::Unreachable);
        if reachable.any(|it| backing_up.contains(&format!("{:0>16}", it.id))) {
            self.unreachable_since = None;
            return Ok(false);
        }
        let since = self.unreachable_since.get_or_insert_with(Instant::now);
        Ok(since.elapsed() >= interval.clamp(PATIENCE[0], PATIENCE[1]))
    }
}

/// A deputy succeeds a server that has been removed. Otherwise its backups are not needed any more.
fn end_deputyship(data_dir: &Path, record: &ClusterRecord) -> anyhow::Result<()> {
    let is_successor = record.wants_volume_backups() && record.principals().next().is_none();
    match Policy::recorded(data_dir)? {
        Some(mut policy) if is_successor => {
            policy.is_deputy = false;
            policy.record(data_dir)
        }
        _ => Policy::forget(data_dir),
    }
}

/// Of several servers that make backups, the first one that is no deputy leaves its settings.
async fn leave(
    admin: &Admin,
    record: &ClusterRecord,
    member: &str,
    is_due: bool,
) -> anyhow::Result<()> {
    let with_keys = || record.servers.iter().filter(|it| it.1.backup_key.is_some());
    let recipients = Vec::from_iter(with_keys().filter_map(|it| it.1.backup_key.clone()));
    let is_first = with_keys()
        .find(|it| it.1.backs_up_volumes && !it.1.is_deputy)
        .is_some_and(|it| it.0 == member);
    let present = record
        .volume_backups
        .as_ref()
        .filter(|it| it.recipients == recipients);
    if !is_first || recipients.len() < 2 || (present.is_some() && !is_due) {
        return Ok(());
    }
    let settings = Settings::read(&admin.data_dir)?;
    if present.is_some_and(|it| Settings::open(it, &admin.data_dir).is_ok_and(|it| it == settings))
    {
        return Ok(());
    }
    let bequest = settings.seal(recipients)?;
    let replace = |record: &mut ClusterRecord| {
        if let Some(present) = &mut record.volume_backups {
            present.clone_from(&bequest);
        }
    };
    cluster_record::update(admin.store()?, replace).await?;
    Ok(())
}

/// Takes over from the servers that are `gone`, or becomes their deputy, unless another server has been quicker.
async fn inherit(
    admin: &Admin,
    bequest: &Bequest,
    member: &str,
    gone: &BTreeSet<String>,
    is_deputy: bool,
) -> anyhow::Result<()> {
    let settings = Settings::open(bequest, &admin.data_dir)?;
    let claim = |record: &mut ClusterRecord| {
        if record.volume_backups.is_some()
            && backing_up(record).is_subset(gone)
            && let Some(own) = record.servers.get_mut(member)
        {
            (own.backs_up_volumes, own.is_deputy) = (true, is_deputy);
        }
    };
    if backing_up(&cluster_record::update(admin.store()?, claim).await?).contains(member) {
        settings.install(&std::path::absolute(&admin.data_dir)?, is_deputy)?;
        match is_deputy {
            true => tracing::info!("this server keeps a second backup of the volumes"),
            false => tracing::warn!(
                "this server backs the volumes up from now on, since the one that did is gone"
            ),
        }
    }
    Ok(())
}

/// The keys of the servers that make backups.
fn backing_up(record: &ClusterRecord) -> BTreeSet<String> {
    let servers = record.servers.iter().filter(|it| it.1.backs_up_volumes);
    servers.map(|it| it.0.clone()).collect()
}

fn key_file(data_dir: &Path) -> PathBuf {
    data_dir.join(MEMBER).join(KEY)
}

impl Settings {
    fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let policy = Policy::recorded(data_dir)?.context("the backup of volumes is turned off")?;
        let mut target = Target::recorded(data_dir)?;
        let s3 = target.s3()?;
        target.s3.region = s3.as_ref().map(|it| it.region().to_owned());
        Ok(Self {
            password: policy.password()?,
            credentials: s3.map(|it| it.credentials_file()),
            authorities: target
                .s3
                .ca_file
                .as_ref()
                .map(fs::read_to_string)
                .transpose()?,
            target,
        })
    }

    fn seal(&self, recipients: Vec<String>) -> anyhow::Result<Bequest> {
        let (note, mut sealed) = (
            Note {
                recipients,
                body: Vec::new(),
            },
            Vec::new(),
        );
        encryption::write(&mut sealed, STANZA, &note, |out| {
            Ok(serde_json::to_writer(out, self)?)
        })?;
        Ok(Bequest {
            recipients: note.recipients,
            sealed: STANDARD.encode(sealed),
        })
    }

    fn open(bequest: &Bequest, data_dir: &Path) -> anyhow::Result<Self> {
        let (sealed, mut plain) = (Cursor::new(STANDARD.decode(&bequest.sealed)?), Vec::new());
        encryption::read(sealed, Some(&key_file(data_dir)))?.read_to_end(&mut plain)?;
        // serde's message might quote a secret.
        serde_json::from_slice(&plain)
            .ok()
            .context("the backup settings are of a later release")
    }

    fn install(mut self, data_dir: &Path, is_deputy: bool) -> anyhow::Result<()> {
        let directory = data_dir.join(INHERITED_SECRETS);
        let write = |name: &str, text: String| {
            let path = directory.join(name);
            osutil::fs::create_private_dir(&directory)
                .and_then(|()| osutil::fs::write_private(&path, text.as_bytes()))
                .with_context(|| format!("failed to write {}", path.display()))?;
            anyhow::Ok(path)
        };
        let s3 = &mut self.target.s3;
        s3.credentials_file = self
            .credentials
            .map(|it| write("s3-credentials", it))
            .transpose()?;
        s3.ca_file = self
            .authorities
            .map(|it| write("s3-ca.crt", it))
            .transpose()?;
        let password_file = write(INHERITED_PASSWORD, self.password)?;
        Target::recorded(data_dir)?
            .standing_in_for(self.target)
            .record(data_dir)?;
        Policy {
            password_file,
            is_deputy,
        }
        .record(data_dir)
    }
}

#[test]
fn only_a_recipient_inherits_the_password_and_the_bucket() {
    let [giver, heir, stranger] = [(); 3].map(|()| {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir_all(directory.path().join(MEMBER)).unwrap();
        directory
    });
    let [password_file, credentials] = ["password", "credentials"].map(|it| giver.path().join(it));
    fs::write(&password_file, "right\n").unwrap();
    fs::write(
        &credentials,
        "[default]\naws_access_key_id = a\naws_secret_access_key = b=",
    )
    .unwrap();
    Policy {
        password_file,
        is_deputy: false,
    }
    .record(giver.path())
    .unwrap();
    let mut target = Target::default();
    (target.s3.bucket, target.s3.credentials_file) =
        (Some("backups".to_owned()), Some(credentials));
    target.record(giver.path()).unwrap();
    let given = Settings::read(giver.path()).unwrap();
    let bequest = given.seal(vec![key(heir.path()).unwrap()]).unwrap();
    drop(giver);

    key(stranger.path()).unwrap();
    assert!(Settings::open(&bequest, stranger.path()).is_err());
    Settings::open(&bequest, heir.path())
        .unwrap()
        .install(heir.path(), false)
        .unwrap();
    let inherited = Settings::read(heir.path()).unwrap();
    assert_eq!(inherited.password, "right");
    assert_eq!(inherited.credentials, given.credentials);
    assert_eq!(inherited.target.s3.bucket, target.s3.bucket);
}
