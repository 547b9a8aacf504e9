//! The `defrag` command: defragments the storage of each endpoint.

use std::io::Write;

use gocompat::duration;
use proto::etcdserverpb as pb;

use super::endpoint;
use crate::client::{method, status};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Parsed};
use crate::progress;
use crate::session::Session;
use crate::tree::{Action, Command, Group};

pub(super) const COMMAND: Command = Command {
    name: "defrag",
    usage: "[flags]",
    short: "Defragments the endpoints' storage to release unused disk space",
    long: "",
    group: Group::Maintenance,
    flags: &[],
    shared: CLUSTER,
    commands: &[],
    action: Action::Run(run),
};

/// The `--cluster` flag, shared with the `endpoint` commands.
pub(super) const CLUSTER: &[Flag] = &[Flag::switch(
    "cluster",
    "use all members of the cluster as endpoints, not only --endpoints",
)];

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let mut context = session.open(&mut flags)?;
    let mut failures = 0;
    for endpoint in endpoint::endpoints(&mut context, &flags)? {
        context.switch_to(&endpoint)?;
        let start = (context.io.clock.monotonic)();
        let request = pb::DefragmentRequest {};
        let shown = progress::of_unknown(format!("defragmenting {endpoint}"));
        let outcome = context.call(&method::DEFRAGMENT, request, context.timeout());
        shown.finish_and_clear();
        let took = duration::format(context.since(start));
        match outcome {
            Ok(_) => writeln!(
                context.io.stdout,
                "Finished defragmenting etcd member[{endpoint}]. took {took}"
            )?,
            Err(why) => {
                let why = status::text(&why);
                failures += 1;
                writeln!(
                    context.io.stderr,
                    "Failed to defragment etcd member[{endpoint}]. took {took}. ({why})"
                )?;
            }
        }
    }
    if failures > 0 {
        return Err(Failure::Silent(exit::ERROR));
    }
    Ok(())
}
