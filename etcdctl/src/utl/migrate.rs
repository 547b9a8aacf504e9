//! `etcdutl migrate`: checks a data directory's storage version against a target etcd version.
//!
//! Pintle data directories have only the current version's format; moving to another version takes a snapshot and a
//! restore.

use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use anyhow::anyhow;
use gocompat::quote::quote;
use store::version;

use super::command::Command;
use super::{status, text};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};

/// The oldest supported target version.
const OLDEST: (u64, u64) = (3, 5);

pub(super) const COMMAND: Command = Command {
    name: "migrate",
    synopsis: "migrate",
    summary: "Checks whether a data directory has the storage version of a given etcd release",
    flags: &FLAGS,
    required: &["data-dir", "target-version"],
    argument_count: None,
    children: &[],
    run: Some(run),
};

static FLAGS: [Flag; 3] = [
    Flag::new("data-dir", Kind::Text, "", "Data directory to check"),
    Flag::new(
        "target-version",
        Kind::Text,
        "",
        "etcd release to check against, as X.Y (3.5 or later)",
    ),
    Flag::switch(
        "force",
        "No effect: a data directory is never converted to another storage version",
    ),
];

fn run(parsed: &Parsed, _: &mut dyn Write, err: &mut dyn Write) -> Done {
    let target = text(parsed, "target-version");
    let version = parse(&target).map_err(Failure::args)?;
    let dir = Path::new(OsStr::from_bytes(parsed.text("data-dir")));
    let Some(opened) = super::data_dir::open(dir) else {
        status::check_exists(&dir.join("member").join("snap").join("db"))?;
        let message =
            "the data directory was written by another etcd implementation: use its etcdutl";
        return Err(Failure::new(exit::ERROR, message));
    };
    let _locked = opened.map_err(|why| Failure::new(exit::ERROR, why.to_string()))?;
    let current = version::major_minor(version::STORAGE);
    if format!("{}.{}", version.0, version.1) == current {
        writeln!(
            err,
            "info\tstorage version up-to-date\t{{\"storage-version\": \"{current}\"}}"
        )?;
        return Ok(());
    }
    let message = format!(
        "cannot migrate storage from \"{current}\" to \"{}.{}\": take a snapshot and restore it there",
        version.0, version.1
    );
    Err(Failure::new(exit::ERROR, message))
}

/// Parses a version of the form `X.Y`.
fn parse(target: &str) -> anyhow::Result<(u64, u64)> {
    let shown = quote(target.as_bytes());
    let invalid = || anyhow!("wrong target version format, expected \"X.Y\", got {shown}");
    if target.matches('.').count() != 1 {
        return Err(invalid());
    }
    let (major, minor) = target.split_once('.').ok_or_else(invalid)?;
    let number = |part: &str| {
        let number = part.parse::<u64>();
        number.map_err(|_| anyhow!("failed to parse target version: {part:?} is not a number"))
    };
    let version = (number(major)?, number(minor)?);
    if version < OLDEST {
        return Err(anyhow!(
            "target version \"{}.{}\" not supported. Minimal \"3.5\"",
            version.0,
            version.1
        ));
    }
    Ok(version)
}
