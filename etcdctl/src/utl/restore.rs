//! `etcdutl snapshot restore`: creates a data directory from a snapshot, or from the data directory of a dead member.

use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt as _;
use std::panic;
use std::path::{Path, PathBuf};

use store::cluster::Initial;
use store::config::Url;
use store::member::{self, CopyError};
use store::snapshot::{self, Digest, Restore, Restored};

use super::command::Command;
use super::{status, text};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};

pub(super) const COMMAND: Command = Command {
    name: "restore",
    synopsis: "restore <filename> --data-dir {output dir} [options]",
    summary: "Creates the data directory of a new cluster's member from a snapshot",
    flags: &FLAGS,
    required: &[],
    argument_count: None,
    children: &[],
    run: Some(run),
};

/// Flags of all commands that create a data directory.
pub(super) const FLAGS: [Flag; 11] = [
    status::IDENTITY,
    Flag::new(
        "data-dir",
        Kind::Text,
        "",
        "Data directory to create; <name>.etcd if not given",
    ),
    Flag::new(
        "wal-dir",
        Kind::Text,
        "",
        "Directory for the WAL, to keep it outside the data directory",
    ),
    Flag::new(
        "initial-cluster",
        Kind::Text,
        "default=http://localhost:2380",
        "All members of the new cluster, as comma-separated name=peer URL pairs",
    ),
    Flag::new(
        "initial-cluster-token",
        Kind::Text,
        "etcd-cluster",
        "Token from which the new cluster and member IDs are derived",
    ),
    Flag::new(
        "initial-advertise-peer-urls",
        Kind::Text,
        "http://localhost:2380",
        "Comma-separated URLs at which the other members reach this one",
    ),
    Flag::new(
        "name",
        Kind::Text,
        "default",
        "This member's name in --initial-cluster",
    ),
    Flag::switch(
        "skip-hash-check",
        "Do not verify the SHA-256 trailer; needed for a source that snapshot save did not write",
    ),
    Flag::new(
        "initial-memory-map-size",
        Kind::Unsigned,
        "10737418240",
        "No effect: Pintle's backend is not memory-mapped",
    ),
    Flag::new(
        "bump-revision",
        Kind::Unsigned,
        "0",
        "Add this to the snapshot's revision, so that clients never see it go back",
    ),
    Flag::switch(
        "mark-compacted",
        "Compact at the bumped revision, so that watchers must relist; use it together with \
         --bump-revision",
    ),
];

fn run(parsed: &Parsed, _: &mut dyn Write, err: &mut dyn Write) -> Done {
    let [file] = parsed.args.as_slice() else {
        return Err(Failure::args(
            "snapshot restore requires exactly one argument",
        ));
    };
    check(parsed)?;
    let file = Path::new(OsStr::from_bytes(file));
    let digest = match parsed.switch("skip-hash-check") {
        true => Digest::Ignored,
        false => Digest::Required,
    };
    restore(parsed, file, digest, err)
}

/// Rejects incompatible flags.
pub(super) fn check(parsed: &Parsed) -> Done {
    if (parsed.unsigned("bump-revision") > 0) != parsed.switch("mark-compacted") {
        return Err(Failure::args(
            "--mark-compacted required if --revision-bump > 0",
        ));
    }
    Ok(())
}

/// Creates the data directory that the flags describe.
pub(super) fn restore(parsed: &Parsed, file: &Path, digest: Digest, err: &mut dyn Write) -> Done {
    let data_dir = match parsed.text("data-dir") {
        [] => PathBuf::from(format!("{}.etcd", text(parsed, "name"))),
        given => PathBuf::from(OsStr::from_bytes(given)),
    };
    let initial = initial(parsed)?;
    let wal_dir = log_directory(parsed, &data_dir)?;
    let restore = Restore {
        file,
        digest,
        data_dir: &data_dir,
        wal_dir,
        initial: &initial,
        bump_revision: parsed.unsigned("bump-revision"),
    };
    restore
        .check_target()
        .map_err(|error| status::failure(&error))?;
    let paths = format!(
        "{{\"path\": {:?}, \"data-dir\": {:?}}}",
        file.display().to_string(),
        data_dir.display().to_string()
    );
    writeln!(err, "info\trestoring snapshot\t{paths}")?;
    // On the disk that is about to hold the same data.
    let mut existing = data_dir.ancestors().skip(1).filter(|it| it.is_dir());
    let plain = status::decrypt(parsed, file, existing.next().unwrap_or(Path::new(".")))?;
    let restore = Restore {
        file: plain.as_ref().map_or(file, |it| it.path()),
        ..restore
    };
    match member::data_dir_of(file) {
        Some(_) if matches!(digest, Digest::Required) => {
            return Err(status::failure(&snapshot::Error::NoDigest));
        }
        Some(source) => from_directory(source, &restore)?,
        None => {
            let _lock = status::lock(restore.file, parsed.duration("timeout"))?;
            restore.run().map_err(|error| status::failure(&error))?
        }
    };
    warn_of_other_owner(&data_dir, err)?;
    for member in &initial.members {
        writeln!(
            err,
            "info\tadded member\t{{\"cluster-id\": \"{:x}\", \"local-member-id\": \"0\", \"added-peer-id\": \"{:x}\", \"added-peer-peer-urls\": {:?}, \"added-peer-is-learner\": {}}}",
            initial.cluster_id, member.id, member.peer_urls, member.is_learner
        )?;
    }
    writeln!(err, "info\trestored snapshot\t{paths}")?;
    Ok(())
}

/// Restores a dead member's directory, and names the remedy if it is damaged.
fn from_directory(source: &Path, restore: &Restore<'_>) -> Result<Restored, Failure> {
    // sled panics on some kinds of damage.
    let hook = panic::take_hook();
    panic::set_hook(Box::new(|_| {}));
    let outcome = panic::catch_unwind(|| member::restore_from(source, restore));
    panic::set_hook(hook);
    let cause = match outcome {
        Ok(Ok(restored)) => return Ok(restored),
        Ok(Err(error @ (CopyError::Open(_) | CopyError::State(_) | CopyError::Mvcc(_)))) => {
            error.to_string()
        }
        Ok(Err(error)) => return Err(Failure::new(exit::ERROR, error.to_string())),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            format!(
                "failed to read the directory: {}",
                text.unwrap_or("it is inconsistent")
            )
        }
    };
    let text = format!(
        "{cause}\nTo save what is intact in a damaged directory, run: etcdutl snapshot salvage {} --data-dir {}",
        osutil::shell::path(source),
        osutil::shell::path(restore.data_dir)
    );
    Err(Failure::new(exit::ERROR, text))
}

/// As with etcd, restored files belong to the user who restores. The owner of the directory, who probably
/// runs the member, cannot read them.
pub(super) fn warn_of_other_owner(data_dir: &Path, err: &mut dyn Write) -> Done {
    let owner = |path: &Path| path.metadata().map(|found| found.uid()).ok();
    let member = data_dir.join("member");
    if let (Some(outer), Some(inner)) = (owner(data_dir), owner(&member))
        && outer != inner
        && outer != 0
    {
        let path = member.display().to_string();
        writeln!(
            err,
            "warn\tthe owner of the data directory cannot read the restored files; chown them if the member runs as that user\t{{\"path\": {path:?}, \"uid\": {outer}}}"
        )?;
    }
    Ok(())
}

/// The cluster that the flags describe.
pub(super) fn initial(parsed: &Parsed) -> Result<Initial, Failure> {
    let advertised = Url::parse_list(&text(parsed, "initial-advertise-peer-urls"));
    let initial = Initial::new(
        &text(parsed, "name"),
        &text(parsed, "initial-cluster"),
        &text(parsed, "initial-cluster-token"),
        &advertised.map_err(|error| Failure::new(exit::ERROR, error))?,
    );
    initial.map_err(|error| Failure::new(exit::ERROR, error))
}

/// Returns the WAL directory, if it is separate.
pub(super) fn log_directory<'a>(
    parsed: &'a Parsed,
    data_dir: &Path,
) -> Result<Option<&'a Path>, Failure> {
    let log = Path::new(OsStr::from_bytes(parsed.text("wal-dir")));
    if log.as_os_str().is_empty() || log == data_dir.join("member").join("wal") {
        return Ok(None);
    }
    if log.exists() {
        let message = format!("wal-dir {:?} exists", log.display().to_string());
        return Err(Failure::new(exit::ERROR, message));
    }
    Ok(Some(log))
}
