//! The v2 `set` command: creates or overwrites a key, optionally by compare-and-swap.

use crate::exit::Done;
use crate::v2::cli::Command;
use crate::v2::client::keys::{self, Set};
use crate::v2::flag::Flag;
use crate::v2::session::Session;

/// Flags shared by the write commands.
pub(super) const TTL: Flag = Flag::int(&["ttl"], "time to live in seconds");

pub(super) const COMMAND: Command = Command::new(
    "set",
    "<key> <value>",
    "sets the value of a key (put `--` before a value that starts with a dash)",
    &[
        TTL,
        Flag::text(
            &["swap-with-value"],
            "set only if the current value equals this",
        ),
        Flag::int(
            &["swap-with-index"],
            "set only if the modified index equals this",
        ),
    ],
    run,
);

fn run(session: &mut Session<'_>) -> Done {
    let mut client = session.connect()?;
    let key = session.key()?;
    let value = session.value()?;
    let set = Set {
        value: Some(value),
        ttl: session.flags.int("ttl"),
        prev_value: session.flags.text("swap-with-value"),
        prev_index: session.flags.int("swap-with-index").cast_unsigned(),
        prev_exist: None,
    };
    session.request_and_print(&mut client, keys::set(&key, &set))
}
