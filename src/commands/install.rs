//! `pintle install`: creates a symlink to this binary for each role (`etcd`, `kubelet` and so on).

use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use anyhow::{Context, bail};

use crate::running::roles;

/// The flags of `pintle install`.
#[derive(clap::Args)]
pub(crate) struct Install {
    /// Directory for the symlinks; created if missing
    #[arg(long, default_value = "/usr/local/bin")]
    dir: PathBuf,
}

impl Install {
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let binary = std::env::current_exe().context("failed to find the pintle executable")?;
        let dir = self.dir.display();
        std::fs::create_dir_all(&self.dir).with_context(|| format!("failed to create {dir}"))?;
        for role in &roles::ALL {
            let link = self.dir.join(role.name());
            match std::fs::symlink_metadata(&link) {
                Ok(found) if found.is_symlink() => {
                    std::fs::remove_file(&link)
                        .with_context(|| format!("failed to replace {}", link.display()))?;
                }
                // The existing file is not ours: a real etcd, perhaps.
                Ok(_) => bail!("{} exists and is not a link", link.display()),
                Err(_) => {}
            }
            symlink(&binary, &link)
                .with_context(|| format!("failed to create symlink {}", link.display()))?;
            writeln!(out, "{} -> {}", link.display(), binary.display())?;
        }
        Ok(())
    }
}
