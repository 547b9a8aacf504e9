//! The v2 `backup` command: copies a member's data directory into one that `etcd --force-new-cluster` can start from.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use store::member::Copy;

use crate::exit::Done;
use crate::v2::cli::Command;
use crate::v2::fault;
use crate::v2::flag::Flag;
use crate::v2::session::Session;

pub(super) const COMMAND: Command = Command::new(
    "backup",
    "",
    "backs up a data directory",
    &[
        Flag::text(&["data-dir"], "data directory to back up"),
        Flag::text(
            &["wal-dir"],
            "WAL directory, if separate from the data directory",
        ),
        Flag::text(&["backup-dir"], "destination directory of the backup"),
        Flag::text(
            &["backup-wal-dir"],
            "destination WAL directory, if separate from the backup directory",
        ),
        Flag::switch(&["with-v3"], "also back up v3 keys"),
    ],
    run,
);

fn run(session: &mut Session<'_>) -> Done {
    let path = |name| PathBuf::from(OsStr::from_bytes(&session.flags.text(name)));
    let separate = |name| Some(path(name)).filter(|path| !path.as_os_str().is_empty());
    let (data_dir, backup_dir) = (path("data-dir"), path("backup-dir"));
    let (wal_dir, backup_wal_dir) = (separate("wal-dir"), separate("backup-wal-dir"));
    let copy = Copy {
        data_dir: &data_dir,
        wal_dir: wal_dir.as_deref(),
        backup_dir: &backup_dir,
        backup_wal_dir: backup_wal_dir.as_deref(),
        with_v3: session.flags.switch("with-v3"),
    };
    match copy.run() {
        Ok(()) => Ok(()),
        Err(why) => fault::plain(session.io, &why.to_string()),
    }
}
