//! Whether a server backs volumes up, and with which password. The setting lasts from one start to the next.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};

use crate::clients::restic;
use crate::state::data_dir::{INHERITED_SECRETS, VOLUME_BACKUPS};

/// The file with the password in [`INHERITED_SECRETS`].
pub(super) const INHERITED_PASSWORD: &str = "password";

/// The flags of a server that change the setting.
#[derive(clap::Args, Clone)]
#[group(id = "volume_backups")]
pub(crate) struct PolicyFlags {
    /// Back up the local volumes and imported images of all nodes with each scheduled snapshot, encrypted with the
    /// password in this file; needs restic, and later starts remember it
    #[arg(long, value_name = "FILE")]
    volume_backup_password_file: Option<PathBuf>,
    /// Forget the --volume-backup-password-file of earlier starts, and do not take the backups over from a lost server;
    /// on the last server that makes them, this turns them off for the cluster
    #[arg(long, conflicts_with = "volume_backup_password_file")]
    pub(crate) no_volume_backup: bool,
}

/// The flag of a command that reads or writes backups of volumes.
#[derive(clap::Args, Clone)]
pub(crate) struct PasswordFlag {
    /// File with the password of the volumes' backups [default: the server's]
    #[arg(long, value_name = "FILE")]
    volume_backup_password_file: Option<PathBuf>,
    #[arg(long = crate::state::config::CONFIGURED_PASSWORD, hide = true)]
    configured: Option<PathBuf>,
}

/// The content of the record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Policy {
    pub(super) password_file: PathBuf,
    /// Whether it lasts only while another server [needs a deputy](crate::operations::backup::deputy).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_deputy: bool,
}

impl PolicyFlags {
    /// Checks a setting that is new. With the recorded one a server starts anyway, and reports failing backups.
    pub(crate) fn check(&self, data_dir: &Path) -> anyhow::Result<()> {
        let Some(given) = Policy::of(self.volume_backup_password_file.as_deref())? else {
            return Ok(());
        };
        if Policy::recorded(data_dir).ok().flatten().as_ref() != Some(&given) {
            given.password()?;
            restic::version()?;
        }
        Ok(())
    }

    /// Applies the flags to the data directory's record.
    pub(crate) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        if self.no_volume_backup {
            Policy::forget(data_dir)?;
        }
        let given = Policy::of(self.volume_backup_password_file.as_deref())?;
        given.map_or(Ok(()), |it| it.record(data_dir))
    }
}

impl PasswordFlag {
    /// Whether the command line names the password, or a config file on a machine that remembers none.
    pub(crate) fn is_given(&self, data_dir: &Path) -> bool {
        self.volume_backup_password_file.is_some()
            || (self.configured.is_some() && !data_dir.join(VOLUME_BACKUPS).exists())
    }

    /// The given setting, or else the server's, or else a config file's.
    pub(crate) fn or_recorded(&self, data_dir: &Path) -> anyhow::Result<Option<Policy>> {
        match Policy::of(self.volume_backup_password_file.as_deref())? {
            None => Ok(Policy::recorded(data_dir)?.or(Policy::of(self.configured.as_deref())?)),
            given => Ok(given),
        }
    }

    /// As [`PasswordFlag::or_recorded`], for a command that cannot do without.
    pub(crate) fn required(&self, data_dir: &Path) -> anyhow::Result<Policy> {
        self.or_recorded(data_dir)?
            .context("this server does not back volumes up: run this on the one that does, or pass --volume-backup-password-file")
    }
}

impl Policy {
    /// The setting of a server, if it backs volumes up.
    pub(crate) fn recorded(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let path = data_dir.join(VOLUME_BACKUPS);
        let failed = || format!("failed to read {}", path.display());
        match osutil::fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => serde_json::from_slice(&bytes.with_context(failed)?).with_context(failed),
        }
    }

    pub(crate) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        if Self::recorded(data_dir).is_ok_and(|it| it.as_ref() == Some(self)) {
            return Ok(());
        }
        let path = data_dir.join(VOLUME_BACKUPS);
        osutil::fs::write_private(&path, &serde_json::to_vec(self)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// A deputy also deletes its copy of the password. Another heir's may be the last one.
    pub(super) fn forget(data_dir: &Path) -> anyhow::Result<()> {
        if Self::recorded(data_dir).is_ok_and(|it| it.is_some_and(|it| it.is_deputy)) {
            let secrets = data_dir.join(INHERITED_SECRETS);
            sys::fs::remove_tree(&secrets.join(INHERITED_PASSWORD))?;
            // It fails if the snapshots still need a bucket's credentials from there.
            let _ = std::fs::remove_dir(secrets);
        }
        sys::fs::remove_tree(&data_dir.join(VOLUME_BACKUPS))?;
        Ok(())
    }

    /// Reads the password as `restic --password-file` does.
    pub(super) fn password(&self) -> anyhow::Result<String> {
        let shown = self.password_file.display();
        let text = osutil::fs::read_to_string(&self.password_file)
            .with_context(|| format!("failed to read {shown}"))?;
        let password = text.trim_start_matches('\u{feff}').trim();
        ensure!(
            !password.is_empty() && !password.contains('\0'),
            "{shown} holds no password"
        );
        Ok(password.to_owned())
    }

    fn of(file: Option<&Path>) -> io::Result<Option<Self>> {
        let file = file.map(std::path::absolute).transpose()?;
        Ok(file.map(|password_file| Self {
            password_file,
            is_deputy: false,
        }))
    }
}

#[test]
fn the_setting_lasts_until_it_is_turned_off() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path();
    std::fs::write(
        data_dir.join(VOLUME_BACKUPS),
        r#"{"passwordFile":"/etc/key"}"#,
    )
    .unwrap();
    let start = |no_volume_backup| {
        PolicyFlags {
            volume_backup_password_file: None,
            no_volume_backup,
        }
        .record(data_dir)
        .unwrap();
        Policy::recorded(data_dir)
            .unwrap()
            .map(|it| it.password_file)
    };
    assert_eq!(start(false), Some("/etc/key".into()));
    assert_eq!(start(true), None);
}
