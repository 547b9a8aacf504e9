//! What an ELF binary requires of the machine that runs it, as `readelf` reports it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail, ensure};

use crate::run_quietly;

/// The glibc of RHEL 7, and the oldest that Rust supports.
pub(super) const OLDEST_GLIBC: (u32, u32) = (2, 17);
/// The libraries that glibc consists of, apart from its loader.
const GLIBC: [&str; 7] = [
    "libc.so.6",
    "libdl.so.2",
    "libm.so.6",
    "libpthread.so.0",
    "libresolv.so.2",
    "librt.so.1",
    "libutil.so.1",
];
const LIBGCC: &str = "libgcc_s.so.1";

/// A CPU architecture that has packages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Architecture {
    #[value(name = "x86_64", alias = "amd64")]
    X86_64,
    #[value(alias = "arm64")]
    Aarch64,
}

impl Architecture {
    pub(crate) fn of(binary: &Path) -> anyhow::Result<Self> {
        Ok(Binary::read(binary)?.architecture)
    }

    pub(super) fn host() -> anyhow::Result<Self> {
        let host = std::env::consts::ARCH;
        let found = [Self::X86_64, Self::Aarch64]
            .into_iter()
            .find(|it| it.name() == host);
        found.with_context(|| format!("there are no packages for {host}: pass --arch"))
    }

    /// As Rust and the kernel name it.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::X86_64 => "x86_64",
            Self::Aarch64 => "aarch64",
        }
    }

    /// As Debian and Docker name it.
    pub(super) fn debian_name(self) -> &'static str {
        match self {
            Self::X86_64 => "amd64",
            Self::Aarch64 => "arm64",
        }
    }

    pub(super) fn rust_target(self) -> String {
        format!("{}-unknown-linux-gnu", self.name())
    }

    /// The base 2 logarithm of the largest page size that its kernels are built with.
    pub(super) fn page_bits(self) -> u32 {
        match self {
            Self::X86_64 => 12,
            Self::Aarch64 => 16,
        }
    }
}

/// An executable and its requirements.
#[derive(Debug)]
pub(super) struct Binary {
    pub(super) path: PathBuf,
    pub(super) architecture: Architecture,
    /// The newest version of glibc that it has symbols of; none for a static one.
    glibc: Option<(u32, u32)>,
    libraries: Vec<String>,
    has_rpath: bool,
    has_symbols: bool,
    /// The smallest alignment of its segments, which is the largest page size that it loads with.
    alignment: u64,
}

impl Binary {
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let mut readelf = Command::new("readelf");
        readelf.args(["--wide", "--headers", "--dynamic", "--version-info"]);
        Self::parse(path, &run_quietly(readelf.arg(path).env("LC_ALL", "C"))?)
    }

    pub(super) fn parse(path: &Path, report: &str) -> anyhow::Result<Self> {
        let lines = || report.lines().map(str::trim);
        let machine = lines().find_map(|line| line.strip_prefix("Machine:"));
        let architecture = match machine.unwrap_or_default().trim() {
            "Advanced Micro Devices X86-64" => Architecture::X86_64,
            "AArch64" => Architecture::Aarch64,
            other => bail!("{} is for {other}, which has no packages", path.display()),
        };
        let version = |line: &str| {
            let (_, rest) = line.split_once("Name: GLIBC_")?;
            let mut numbers = rest.split([' ', '.']).map(str::parse);
            Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
        };
        let library = |line: &str| {
            let (_, name) = line.split_once("Shared library: [")?;
            Some(name.trim_end_matches(']').to_owned())
        };
        let alignment = |line: &str| {
            let (_, last) = line.strip_prefix("LOAD ")?.rsplit_once(" 0x")?;
            u64::from_str_radix(last, 16).ok()
        };
        Ok(Self {
            path: path.to_owned(),
            architecture,
            glibc: lines().filter_map(version).max(),
            libraries: lines().filter_map(library).collect(),
            has_rpath: report.contains("(RPATH)") || report.contains("(RUNPATH)"),
            has_symbols: report.contains(" .symtab "),
            alignment: lines().filter_map(alignment).min().unwrap_or(0),
        })
    }

    /// Checks that it runs on any distribution with [`OLDEST_GLIBC`], whatever the kernel's page size.
    pub(super) fn check_portable(&self) -> anyhow::Result<()> {
        let path = self.path.display();
        let advice = "with micromamba, `cargo xtask package` builds a portable one";
        if let Some((major, minor)) = self.glibc.filter(|needed| *needed > OLDEST_GLIBC) {
            let (oldest_major, oldest_minor) = OLDEST_GLIBC;
            bail!(
                "{path} needs glibc {major}.{minor}, not {oldest_major}.{oldest_minor}: {advice}"
            );
        }
        ensure!(
            !self.has_rpath,
            "{path} searches a directory of the build machine for libraries: {advice}"
        );
        ensure!(
            self.alignment >> self.architecture.page_bits() > 0,
            "{path} does not load with pages of more than {} bytes: {advice}",
            self.alignment
        );
        self.debian_dependencies().map(drop)
    }

    /// The entries of a .deb's `Depends`.
    pub(super) fn debian_dependencies(&self) -> anyhow::Result<Vec<String>> {
        let glibc = self.glibc.iter();
        let mut all: Vec<_> = glibc
            .map(|(major, minor)| format!("libc6 (>= {major}.{minor})"))
            .collect();
        for library in &self.libraries {
            if library == LIBGCC {
                all.push("libgcc-s1 | libgcc1".to_owned());
            } else if !GLIBC.contains(&library.as_str()) && !library.starts_with("ld-linux") {
                bail!(
                    "{} needs {library}: link it statically",
                    self.path.display()
                );
            }
        }
        Ok(all)
    }

    /// Writes a copy without symbols and debug information.
    pub(super) fn strip(self, to: &Path) -> anyhow::Result<Self> {
        if self.has_symbols {
            let program = match Architecture::host().ok() == Some(self.architecture) {
                true => "strip".to_owned(),
                false => format!("{}-linux-gnu-strip", self.architecture.name()),
            };
            run_quietly(Command::new(program).arg("-o").arg(to).arg(&self.path)).context(
                "failed to strip the binary: that needs the binutils of its architecture",
            )?;
        } else {
            std::fs::copy(&self.path, to).context("failed to copy the binary")?;
        }
        Self::read(to)
    }
}
