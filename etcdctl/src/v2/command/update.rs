//! The v2 `update` command: changes the value of an existing key.

use crate::exit::Done;
use crate::v2::cli::Command;
use crate::v2::client::keys::{self, Set};
use crate::v2::session::Session;

pub(super) const COMMAND: Command = Command::new(
    "update",
    "<key> <value>",
    "updates the value of an existing key",
    &[super::set::TTL],
    run,
);

fn run(session: &mut Session<'_>) -> Done {
    let mut client = session.connect()?;
    let key = session.key()?;
    let value = session.value()?;
    let set = Set {
        value: Some(value),
        ttl: session.flags.int("ttl"),
        prev_exist: Some(true),
        ..Set::default()
    };
    session.request_and_print(&mut client, keys::set(&key, &set))
}
