//! `etcdutl snapshot salvage`: creates a data directory from what is intact in a damaged one. etcd has no equivalent.

use std::ffi::OsStr;
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use gocompat::quote::quote;
use store::member;
use store::salvage::{self, Report};
use store::snapshot::{Digest, Restore};

use super::command::Command;
use super::{restore, status};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};

/// The exit code when the directory was created, but something is lost or in doubt. etcd's tools do not use it.
const INCOMPLETE: u8 = 10;

pub(super) const COMMAND: Command = Command {
    name: "salvage",
    synopsis: "salvage <data-dir> --data-dir {output dir} [options]",
    summary: "Saves what is intact in a damaged data directory; exits with 10 if anything is lost",
    flags: &FLAGS,
    required: &["data-dir"],
    argument_count: Some(1),
    children: &[],
    run: Some(run),
};

static FLAGS: [Flag; 9] = {
    let [_, _, wal, cluster, token, urls, name, _, _, bump, compacted] = restore::FLAGS;
    let data_dir = Flag::new(
        "data-dir",
        Kind::Text,
        "",
        "Required. Data directory to create",
    );
    let auth = Flag::switch(
        "allow-auth-off",
        "Leave authentication off if the damage hides whether it was on",
    );
    [
        data_dir, auth, wal, cluster, token, urls, name, bump, compacted,
    ]
};

fn run(parsed: &Parsed, out: &mut dyn Write, err: &mut dyn Write) -> Done {
    restore::check(parsed)?;
    let source = Path::new(OsStr::from_bytes(&parsed.args[0]));
    let data_dir = Path::new(OsStr::from_bytes(parsed.text("data-dir")));
    let restore = Restore {
        file: member::data_dir_of(source).unwrap_or(source),
        digest: Digest::Ignored,
        data_dir,
        wal_dir: restore::log_directory(parsed, data_dir)?,
        initial: &restore::initial(parsed)?,
        bump_revision: parsed.unsigned("bump-revision"),
    };
    restore
        .check_target()
        .map_err(|error| status::failure(&error))?;
    let report = salvage::run(&restore, parsed.switch("allow-auth-off"));
    let report = report.map_err(|error| Failure::new(exit::ERROR, error.to_string()))?;
    // The summary is due even if the list's reader has left.
    let listed = list(&report, BufWriter::new(out));
    restore::warn_of_other_owner(data_dir, err)?;
    summarize(&report, data_dir, err)?;
    listed?;
    if report.is_complete() {
        Ok(())
    } else {
        Err(Failure::Silent(INCOMPLETE))
    }
}

fn list(report: &Report, mut out: impl Write) -> io::Result<()> {
    for (label, keys) in [
        ("lost", &report.lost),
        ("maybe-lost", &report.maybe_lost),
        ("maybe-stale", &report.stale),
    ] {
        for key in keys {
            writeln!(out, "{label}\t{}", quote(key))?;
        }
    }
    for id in &report.replaced_leases {
        writeln!(out, "new-lease\t{id:016x}")?;
    }
    for gap in &report.gaps {
        writeln!(
            out,
            "unknown\t{gap}; the names of their keys cannot be known"
        )?;
    }
    out.flush()
}

fn summarize(report: &Report, data_dir: &Path, err: &mut dyn Write) -> io::Result<()> {
    let Report {
        keys,
        leases,
        users,
        roles,
        revision,
        ..
    } = report;
    let data_dir = data_dir.display();
    writeln!(
        err,
        "Saved to {data_dir} at revision {revision}. Keys: {keys}, leases: {leases}, users: {users}, roles: {roles}."
    )?;
    if report.corrected_bits > 0 {
        writeln!(
            err,
            "Flipped bits that checksums corrected: {}.",
            report.corrected_bits
        )?;
    }
    writeln!(err, "{}", report.authentication)?;
    if report.is_complete() {
        return writeln!(err, "Nothing was lost.");
    }
    writeln!(
        err,
        "Keys lost: {}, maybe lost: {}, maybe stale: {}. Earlier versions lost: {}. All history is compacted.",
        report.lost.len(),
        report.maybe_lost.len(),
        report.stale.len(),
        report.lost_versions
    )?;
    if !report.gaps.is_empty() {
        writeln!(
            err,
            "Further keys may be lost, whose names cannot be known."
        )?;
    }
    if report.may_lack_metadata() {
        writeln!(
            err,
            "Changes to users, passwords, roles, leases and v2 keys may be lost too; check them."
        )?;
    }
    Ok(())
}
