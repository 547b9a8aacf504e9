//! The v2 `mkdir`, `setdir` and `updatedir` commands, for a directory that must not, may, or must already exist.

use crate::exit::Done;
use crate::v2::cli::Command;
use crate::v2::client::keys::{self, Set};
use crate::v2::print;
use crate::v2::session::Session;

pub(super) const MKDIR: Command = Command::new(
    "mkdir",
    "<key>",
    "creates a directory; fails if it exists",
    &[super::set::TTL],
    |session| run(session, Some(false)),
);

pub(super) const SETDIR: Command = Command::new(
    "setdir",
    "<key>",
    "creates a directory or updates its TTL",
    &[super::set::TTL],
    |session| run(session, None),
);

pub(super) const UPDATEDIR: Command = Command::new(
    "updatedir",
    "<key>",
    "updates the TTL of an existing directory",
    &[super::set::TTL],
    |session| run(session, Some(true)),
);

fn run(session: &mut Session<'_>, prev_exist: Option<bool>) -> Done {
    let mut client = session.connect()?;
    let key = session.key()?;
    let set = Set {
        value: None,
        ttl: session.flags.int("ttl"),
        prev_exist,
        ..Set::default()
    };
    let response = session.keys_request(&mut client, keys::set(&key, &set))?;
    let format = session.format();
    match format.as_str() {
        "simple" => Ok(()),
        _ => print::response(session.io, &format, &response),
    }
}
