//! The last release (docs/operate/upgrades.md), which a cluster can be upgraded from, and the cache of its binaries.

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::Context as _;

use crate::checkout::check_out;
use crate::{cargo, run_visibly};

/// A release's number and commit.
pub(crate) struct Release {
    pub(crate) version: &'static str,
    pub(crate) commit: &'static str,
}

/// Which binary of a release will do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Build {
    /// For benchmarks. It takes several times as long to compile.
    Optimized,
    /// For tests.
    Any,
}

pub(crate) const LAST: Release = Release {
    version: "0.1.3",
    commit: "1e08476e181ca32df4fda5b77fecf2ed2548decb",
};

impl Release {
    /// Its binary in the user's cache, which is built from its commit if it is missing.
    pub(crate) fn binary(&self, workspace: &Path, build: Build) -> anyhow::Result<PathBuf> {
        let directory = cache_home()?.join("pintle/releases").join(self.commit);
        let is_optimized = build == Build::Optimized || directory.join("pintle").is_file();
        let cached = directory.join(if is_optimized {
            "pintle"
        } else {
            "debug/pintle"
        });
        if !cached.is_file() {
            let tree = check_out(
                workspace,
                self.commit,
                &format!("target/released-{:.7}", self.commit),
            )?;
            let mut build = cargo();
            build.args(["build", "--locked", "-p", "pintle", "--target-dir=target"]);
            build
                .args(is_optimized.then_some("--release"))
                .env("CARGO_PROFILE_DEV_DEBUG", "0");
            run_visibly(build.current_dir(&tree))?;
            let profile = if is_optimized { "release" } else { "debug" };
            copy_atomically(&tree.join(format!("target/{profile}/pintle")), &cached)
                .with_context(|| format!("failed to write {}", cached.display()))?;
            fs::remove_dir_all(&tree)
                .with_context(|| format!("failed to remove {}", tree.display()))?;
        }
        Ok(cached)
    }
}

fn cache_home() -> anyhow::Result<PathBuf> {
    let configured = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    configured
        .filter(|path| path.is_absolute())
        .or_else(|| Some(env::home_dir()?.join(".cache")))
        .context("failed to find the cache directory: set XDG_CACHE_HOME")
}

fn copy_atomically(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to.parent().unwrap_or(to))?;
    let temporary = to.with_extension(std::process::id().to_string());
    fs::copy(from, &temporary)?;
    fs::File::open(&temporary)?.sync_all()?;
    fs::rename(temporary, to)
}
