//! Installs the applications' programs from Debian, conda-forge and Go modules.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::{conda, peers};

/// What every application's check needs.
const COMMON: &[Source] = &[
    Source::Conda("kubectl", "kubernetes-client=1.34.3"),
    Source::Debian("/usr/bin/curl", "curl"),
    Source::Debian("/usr/share/doc/busybox-static", "busybox-static"),
];

/// Where a program comes from.
pub(super) enum Source {
    /// A file, and its package.
    Debian(&'static str, &'static str),
    /// A program, and its package with a version.
    Conda(&'static str, &'static str),
    Go {
        program: &'static str,
        /// A directory in `tests/peers`.
        module: &'static str,
        package: &'static str,
    },
}

/// A directory with a prefix for each program that is not Debian's.
#[derive(Clone)]
pub(super) struct Programs(pub(super) PathBuf);

impl Programs {
    /// Installs what is missing or has another version.
    pub(super) fn install<'a>(
        &self,
        workspace: &Path,
        sources: impl Iterator<Item = &'a Source>,
    ) -> anyhow::Result<()> {
        sources.chain(COMMON).try_for_each(|source| match *source {
            Source::Debian(file, package) => peers::install(&[(file, package)]),
            Source::Conda(program, package) => self.install_conda(program, package),
            Source::Go {
                program,
                module,
                package,
            } => {
                let module = workspace.join("tests/peers").join(module);
                peers::app(&module, &self.0.join(program), package, program)
            }
        })
    }

    pub(super) fn path(&self, program: &str) -> PathBuf {
        self.0.join(program).join("bin").join(program)
    }

    fn install_conda(&self, program: &str, package: &str) -> anyhow::Result<()> {
        let prefix = self.0.join(program);
        let stamp = prefix.join("stamp");
        if fs::read_to_string(&stamp).is_ok_and(|installed| installed == package) {
            return Ok(());
        }
        conda::create(&prefix, &[package.to_owned()])?;
        fs::write(&stamp, package).with_context(|| format!("failed to write {}", stamp.display()))
    }
}
