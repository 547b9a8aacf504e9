//! `etcdutl hashkv`: computes a snapshot's key-value hash, the one that members compare. Unlike etcd's, it only reads
//! the file.

use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use store::snapshot;

use super::command::Command;
use super::printer::{self, Format};
use super::{status, text};
use crate::exit::{Done, Failure};
use crate::flag::{Flag, Parsed};

pub(super) const COMMAND: Command = Command {
    name: "hashkv",
    synopsis: "hashkv <filename>",
    summary: "Computes the hash of the key-value history in a snapshot or database file",
    flags: &FLAGS,
    required: &[],
    argument_count: Some(1),
    children: &[],
    run: Some(run),
};

static FLAGS: [Flag; 1] = [Flag::int(
    "rev",
    "hash up to this revision (default: the latest)",
)];

fn run(parsed: &Parsed, out: &mut dyn Write, _: &mut dyn Write) -> Done {
    let [file] = parsed.args.as_slice() else {
        return Err(Failure::args("accepts 1 arg(s)"));
    };
    let format = Format::parse(&text(parsed, "write-out"))?;
    let path = Path::new(OsStr::from_bytes(file));
    status::check_exists(path)?;
    let _lock = status::lock(path, parsed.duration("timeout"))?;
    let hash = snapshot::hash_kv(path, parsed.int("rev"));
    printer::hash(&hash.map_err(|error| status::failure(&error))?, format, out)
}
