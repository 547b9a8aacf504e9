//! The `compaction` command: compacts the key history up to a revision.

use std::io::Write;

use gocompat::strconv;
use proto::etcdserverpb as pb;

use crate::client::method;
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Parsed};
use crate::session::Session;
use crate::tree::{Action, Command, Group};

pub(super) const COMMAND: Command = Command {
    name: "compaction",
    usage: "[flags] <revision>",
    short: "Compacts the key history, discarding revisions older than the given one",
    long: "",
    group: Group::KeyValue,
    flags: &[Flag::switch(
        "physical",
        "wait until the old revisions are physically removed",
    )],
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [revision] = flags.args.as_slice() else {
        return Err(Failure::args("compaction command needs 1 argument"));
    };
    let revision =
        strconv::parse_int(revision, 10).map_err(|why| Failure::new(exit::ERROR, why))?;
    let request = pb::CompactionRequest {
        revision,
        physical: flags.switch("physical"),
    };
    let mut context = session.connect(&mut flags)?;
    context.request(&method::COMPACT, request)?;
    Ok(writeln!(
        context.io.stdout,
        "compacted revision {revision}"
    )?)
}
