//! `etcdutl restore`: point-in-time recovery. Builds a data directory with the cluster's state at a revision or time,
//! from a member's archive (the server's `--archive-dir`) and optionally a base snapshot. etcd has no equivalent.

use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use gocompat::quote::quote;
use jiff::Timestamp;
use store::snapshot::{Digest, Moment, rebuild};

use super::command::Command;
use super::{restore, status, text};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};

pub(super) const COMMAND: Command = Command {
    name: "restore",
    synopsis: "restore [<filename>] --archive-dir {directory} --data-dir {output dir} [options]",
    summary: "Restores a data directory to a point in time from an archive",
    flags: &FLAGS,
    required: &["archive-dir"],
    argument_count: None,
    children: &[],
    run: Some(run),
};

static FLAGS: [Flag; 14] = {
    let [identity, a, b, c, d, e, f, g, h, i, j] = restore::FLAGS;
    let archive = Flag::new(
        "archive-dir",
        Kind::List,
        "",
        "Required. Archive directories, as passed to the members' --archive-dir",
    );
    let revision = Flag::int("to-revision", "Revision to restore (default: the latest)");
    let time = Flag::new(
        "to-time",
        Kind::Text,
        "",
        "Time to restore, such as 2006-01-02T15:04:05Z (default: the latest)",
    );
    [
        archive, revision, time, identity, a, b, c, d, e, f, g, h, i, j,
    ]
};

fn run(parsed: &Parsed, _: &mut dyn Write, err: &mut dyn Write) -> Done {
    let base = match parsed.args.as_slice() {
        [] => None,
        [file] => Some(Path::new(OsStr::from_bytes(file))),
        _ => return Err(Failure::args("restore accepts at most one snapshot file")),
    };
    restore::check(parsed)?;
    let restore_point = restore_point(parsed)?;
    let directories = parsed.list("archive-dir").iter();
    let directories: Vec<PathBuf> = directories
        .map(|directory| PathBuf::from(OsStr::from_bytes(directory)))
        .collect();
    if let Some(base) = base {
        status::check_exists(base)?;
    }
    let failed = |why: std::io::Error| Failure::new(exit::ERROR, dial::os_error(&why));
    let scratch = tempfile::tempdir().map_err(failed)?;
    let file = scratch.path().join("moment.db");
    let plain = base.map(|base| status::decrypt(parsed, base, scratch.path()));
    let plain = plain.transpose()?.flatten();
    let base = plain.as_ref().map(|it| it.path()).or(base);
    let rebuilt = rebuild(base, &directories, restore_point, &file);
    let rebuilt = rebuilt.map_err(|error| status::failure(&error))?;
    writeln!(
        err,
        "info\trebuilt the state from the archive\t{{\"revision\": {}, \"index\": {}}}",
        rebuilt.revision, rebuilt.index
    )?;
    restore::restore(parsed, &file, Digest::Required, err)
}

fn restore_point(parsed: &Parsed) -> Result<Moment, Failure> {
    let time = text(parsed, "to-time");
    match (parsed.changed("to-revision"), time.as_str()) {
        (false, "") => Ok(Moment::Last),
        (true, "") => match parsed.int("to-revision") {
            revision if revision > 0 => Ok(Moment::Revision(revision)),
            revision => Err(Failure::args(format!(
                "--to-revision={revision} is not a valid revision"
            ))),
        },
        (true, _) => Err(Failure::args(
            "--to-revision and --to-time are mutually exclusive",
        )),
        (false, time) => match time.parse::<Timestamp>() {
            Ok(time) => Ok(Moment::Time(time.as_millisecond())),
            Err(why) => {
                let shown = quote(time.as_bytes());
                Err(Failure::args(format!(
                    "--to-time={shown} is not a valid time: {why}"
                )))
            }
        },
    }
}
