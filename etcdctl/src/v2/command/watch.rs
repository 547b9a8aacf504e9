//! The v2 `watch` command: prints the next change to a key, or all changes with `--forever`.

use std::io::Write as _;

use crate::exit::Done;
use crate::v2::cli::Command;
use crate::v2::client::keys::{self, Response};
use crate::v2::client::{Client, Error};
use crate::v2::fault::{self, SERVER};
use crate::v2::flag::Flag;
use crate::v2::print;
use crate::v2::session::Session;

/// The `--after-index` flag, shared with `exec-watch`.
pub(super) const AFTER_INDEX: Flag = Flag::int(
    &["after-index"],
    "start with the first change after this index",
);
/// The `--recursive` flag, shared with `exec-watch`.
pub(super) const RECURSIVE: Flag =
    Flag::switch(&["recursive", "r"], "also watch all keys under the key");

pub(super) const COMMAND: Command = Command::new(
    "watch",
    "<key>",
    "waits for the next change to a key and prints it",
    &[
        Flag::switch(&["forever", "f"], "keep printing changes until interrupted"),
        AFTER_INDEX,
        RECURSIVE,
    ],
    run,
);

/// A sequence of long polls for a key's changes.
pub(super) struct Watch {
    client: Client,
    key: Vec<u8>,
    is_recursive: bool,
    /// The index of the next change; 0 starts from now.
    index: u64,
}

impl Watch {
    /// Creates a watch from the command's flags.
    pub(super) fn new(session: &Session<'_>, client: Client, key: Vec<u8>) -> Self {
        let after = session.flags.int("after-index").cast_unsigned();
        Self {
            client,
            key,
            is_recursive: session.flags.switch("recursive"),
            index: match after {
                0 => 0,
                after => after.wrapping_add(1),
            },
        }
    }

    /// Waits for the next change.
    pub(super) async fn next(
        &mut self,
        stderr: &mut (dyn std::io::Write + Send),
    ) -> Result<Response, Error> {
        loop {
            let action = keys::wait(&self.key, self.is_recursive, self.index);
            let http_response = self.client.request(&action, None, stderr).await?;
            match keys::response(&http_response) {
                Err(Error::Empty) => {}
                Err(why) => return Err(why),
                Ok(response) => {
                    self.index = response.node.modified_index + 1;
                    return Ok(response);
                }
            }
        }
    }
}

fn run(session: &mut Session<'_>) -> Done {
    let client = session.connect()?;
    let key = session.key()?;
    let mut watch = Watch::new(session, client, key);
    let is_forever = session.flags.switch("forever");
    let format = session.format();
    loop {
        let next = async {
            tokio::select! {
                next = watch.next(&mut *session.io.stderr) => Some(next),
                _ = tokio::signal::ctrl_c() => None,
            }
        };
        let response = match session.runtime.block_on(next) {
            None => return Ok(()),
            Some(Err(why)) => return fault::request_failed(session.io, SERVER, &why),
            Some(Ok(response)) => response,
        };
        if response.node.dir {
            continue;
        }
        if watch.is_recursive {
            writeln!(
                session.io.stdout,
                "[{}] {}",
                response.action, response.node.key
            )?;
        }
        print::response(session.io, &format, &response)?;
        session.io.stdout.flush()?;
        if !is_forever {
            return Ok(());
        }
    }
}
