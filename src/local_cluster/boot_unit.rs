//! The systemd unit that resumes a cluster of the default state directory at boot. systemd reads it then, so it needs
//! no `systemctl`.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, ensure};

use super::program::keep_spare;
use super::state::{DEFAULT_DIR, Home};

const UNIT_DIR: &str = "/etc/systemd/system";
/// Exists if systemd is the init system.
const RUNNING: &str = "/run/systemd/system";
/// Runs its first or else its second argument with the remaining ones. systemd turns `$$` into `$`.
const FIRST_THAT_EXISTS: &str =
    r#"program=$$1; test -x "$$1" || program=$$2; shift 2; exec "$$program" "$$@""#;

pub(crate) fn install(home: &Home) -> anyhow::Result<()> {
    let Some([unit, link]) = paths(home).filter(|_| Path::new(RUNNING).is_dir()) else {
        return Ok(());
    };
    let program = std::env::current_exe()?;
    let program = program.to_string_lossy();
    let is_special = |letter: char| letter.is_control() || "\"'\\*?[%$".contains(letter);
    ensure!(
        !program.contains(is_special),
        "systemd cannot run {program:?}, whose path has special characters: move it to /usr/local/bin"
    );
    let name = &home.name;
    let command = match keep_spare(home) {
        // The original comes first, so that an upgrade takes effect at boot.
        Ok(spare) if !spare.to_string_lossy().contains(is_special) => format!(
            "/bin/sh -c '{FIRST_THAT_EXISTS}' sh \"{program}\" \"{}\"",
            spare.display()
        ),
        // The disk is short of space, or forbids execution.
        _ => format!("\"{program}\""),
    };
    let text = format!(
        "# Written by `pintle cluster`, and removed by `pintle cluster delete {name}`.
[Unit]
Description=Pintle's local cluster {name}
After=network.target
RequiresMountsFor={DEFAULT_DIR} \"{program}\"

[Service]
Type=exec
RemainAfterExit=yes
ExecStart={command} cluster start {name} --resume
KillMode=process
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
"
    );
    // A unit that the user has disabled stays so.
    let is_new = !unit.exists();
    let write = || {
        fs::write(&unit, text)?;
        if is_new && !link.is_symlink() {
            fs::create_dir_all(osutil::fs::parent(&link))?;
            std::os::unix::fs::symlink(&unit, &link)?;
        }
        io::Result::Ok(())
    };
    write().with_context(|| format!("failed to write {}", unit.display()))
}

pub(crate) fn remove(home: &Home) -> anyhow::Result<()> {
    for path in paths(home).into_iter().flatten() {
        if path.symlink_metadata().is_ok() {
            fs::remove_file(&path)
                .with_context(|| format!("failed to remove {}", path.display()))?;
        }
    }
    Ok(())
}

/// The unit, and the link that enables it.
fn paths(home: &Home) -> Option<[PathBuf; 2]> {
    let name = format!("pintle-cluster-{}.service", home.name);
    let paths = ["", "multi-user.target.wants"].map(|it| Path::new(UNIT_DIR).join(it).join(&name));
    let default = fs::canonicalize(DEFAULT_DIR).ok()?;
    (home.state_dir() == default).then_some(paths)
}
