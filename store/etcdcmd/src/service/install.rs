//! Installs and removes the service. Both return the text to print.

use std::time::Duration;

use osutil::systemd::files::{self, File};
use osutil::systemd::systemctl;
use store::config;

use crate::service::error::Error;
use crate::service::settings::{self, Settings};
use crate::service::unit::{self, NAME};
use crate::service::{check, plan};

/// How long a member that did not serve before is watched for errors. It may not become ready until the user has
/// installed the next one, so this is no failure.
const START_WAIT: Duration = Duration::from_secs(5);
/// How long a member that served may take to do so again. A rolling upgrade must not go on without it.
const RESTART_TIMEOUT: Duration = Duration::from_secs(300);

/// Installs a member with etcd's `flags` and this process's `ETCD_*` variables. Without flags, installed settings are
/// kept. The `reserved` ports are those of another service, which need not be running.
pub fn install(flags: &[String], starts: bool, reserved: &[u16]) -> Result<String, Error> {
    if matches!(config::parse(flags, &[]).result, Err(config::Error::Help)) {
        return Ok(config::help_text());
    }
    check_host()?;
    let was_installed = unit::is_installed()?;
    let mut files: Vec<File> = Vec::new();
    let settings = match Settings::installed()? {
        Some(installed) if flags.is_empty() => installed,
        installed => {
            let planned = plan::settings(flags, &environment(), installed.as_ref())?;
            // Invalid settings may be replaced.
            if let Some(installed) = installed.and_then(|it| it.config().ok()) {
                check::change(&installed, &planned.config()?)?;
            }
            files.push((settings::FILE.into(), Some(planned.render().into())));
            planned
        }
    };
    let config = settings.config()?;
    check::config(&config)?;
    check::ports(&config, reserved)?;
    files.push((unit::path(), Some(unit::render(&config)?.into())));
    let before = Before {
        files: files::current(&files)?,
        was_installed,
        was_running: systemctl::main_pid(NAME).is_some(),
    };
    if starts && !before.was_running {
        check::addresses(&config)?;
    }
    let state = activate(&files, starts, &before)?;
    Ok(format!(
        "{state}\n\n    data:      {}\n    user ID:   {}\n    settings:  {}\n    log:       journalctl -u pintle-etcd\n",
        config.data_dir.display(),
        unit::owner(&config.data_dir).0,
        settings::FILE,
    ))
}

/// Stops the member, and removes its unit. Its data and settings stay.
pub fn uninstall() -> Result<String, Error> {
    check_host()?;
    if !unit::is_installed()? {
        return Ok("The service is not installed.\n".into());
    }
    systemctl::run(&["disable", "--quiet", NAME])?;
    systemctl::run(&["stop", NAME])?;
    files::write(&[(unit::path(), None)])?;
    let _ = systemctl::run(&["reset-failed", NAME]);
    // Damaged settings do not prevent the removal.
    let installed = Settings::installed().ok().flatten();
    let data_dir = installed.and_then(|it| it.data_dir().ok());
    Ok(format!(
        "The service is removed; {} and {} are kept.\n\
         The member counts towards its cluster's quorum until `etcdctl member remove`.\n",
        data_dir.as_deref().unwrap_or("its data"),
        settings::FILE,
    ))
}

/// Writes the files, enables and starts the service, and describes its state.
fn activate(files: &[File], starts: bool, before: &Before) -> Result<&'static str, Error> {
    let was_ready = before.was_running && systemctl::run(&["is-active", "--quiet", NAME]).is_ok();
    let limit = if was_ready {
        RESTART_TIMEOUT
    } else {
        START_WAIT
    };
    let since = jiff::Timestamp::now().as_second();
    let is_ready = files::write(files)
        .and_then(|()| systemctl::run(&["enable", "--quiet", NAME]))
        .and_then(|()| Ok(starts && systemctl::run_within(&["restart", NAME], limit)?));
    match is_ready {
        Ok(true) => Ok("The member is serving, and starts at boot."),
        Ok(false) if !starts => {
            Ok("The member starts at boot, or with `systemctl restart --no-block pintle-etcd`.")
        }
        Ok(false) if was_ready => Err(Error::NotReady(limit.as_secs())),
        Ok(false) => Ok(
            "The member has started, and starts at boot. It serves once it has read its data and most members are running.",
        ),
        Err(error) => {
            let cause = last_error(since).unwrap_or_else(|| error.to_string());
            match before.restore(starts) {
                Ok(()) => Err(Error::Start(cause)),
                Err(rollback) => Err(Error::Rollback { cause, rollback }),
            }
        }
    }
}

/// What a failed installation returns to.
struct Before {
    files: Vec<File>,
    was_installed: bool,
    was_running: bool,
}

impl Before {
    fn restore(&self, restarts: bool) -> Result<(), osutil::systemd::Error> {
        // These fail if the unit was never loaded.
        if restarts {
            let _ = systemctl::run(&["stop", NAME]);
        }
        if !self.was_installed {
            let _ = systemctl::run(&["disable", "--quiet", NAME]);
            let _ = systemctl::run(&["reset-failed", NAME]);
        }
        // On a full disk the files are unchanged and cannot be written, and the member must still return.
        let written = files::write(&self.files);
        if self.was_running {
            systemctl::run(&["start", "--no-block", NAME])?;
        }
        written
    }
}

/// The last error in the member's log since a Unix time.
fn last_error(since: i64) -> Option<String> {
    systemctl::journal(NAME, since)?
        .lines()
        .rev()
        .find_map(|line| {
            let fields: serde_json::Value = serde_json::from_str(&line[line.find('{')?..]).ok()?;
            fields["error"].as_str().map(str::to_owned)
        })
}

fn check_host() -> Result<(), Error> {
    if !systemctl::is_available() {
        return Err(Error::NoSystemd);
    }
    if !rustix::process::geteuid().is_root() {
        return Err(Error::NotRoot);
    }
    Ok(())
}

fn environment() -> Vec<(String, String)> {
    let text = |word: std::ffi::OsString| word.to_string_lossy().into_owned();
    std::env::vars_os()
        .map(|(name, value)| (text(name), text(value)))
        .collect()
}
