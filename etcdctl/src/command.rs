//! The etcdctl v3 command tree. Each command's module holds its definition, its handler and its request.

use proto::etcdserverpb as pb;

use crate::client::Method;
use crate::exit::{Done, Failure};
use crate::flag::{Flag, Parsed};
use crate::globals;
use crate::print::access::Reply;
use crate::session::Session;
use crate::tree::{Action, Command, Group};

mod alarm;
mod auth;
mod check;
mod compaction;
mod completion;
mod defrag;
mod del;
mod downgrade;
mod elect;
mod endpoint;
mod get;
mod holder;
mod lease;
pub(crate) mod lock;
mod make_mirror;
mod member;
mod migration;
mod move_leader;
mod process_tree;
mod put;
mod role;
mod signals;
mod snapshot;
mod txn;
mod user;
mod version;
pub(crate) mod watch;

/// The root command, `etcdctl`.
pub(crate) static ROOT: Command = Command {
    name: "etcdctl",
    usage: "<command> [flags]",
    short: "Command-line client for etcd: reads and writes keys and administers the cluster.",
    long: "",
    group: Group::Root,
    flags: &[],
    shared: globals::FLAGS,
    commands: &[
        get::COMMAND,
        put::COMMAND,
        del::COMMAND,
        txn::COMMAND,
        watch::COMMAND,
        lease::COMMAND,
        compaction::COMMAND,
        alarm::COMMAND,
        defrag::COMMAND,
        endpoint::COMMAND,
        member::COMMAND,
        snapshot::COMMAND,
        move_leader::COMMAND,
        downgrade::COMMAND,
        migration::COMMAND,
        lock::COMMAND,
        elect::COMMAND,
        auth::COMMAND,
        user::COMMAND,
        role::COMMAND,
        check::COMMAND,
        make_mirror::COMMAND,
        completion::COMMAND,
        version::COMMAND,
        OPTIONS,
        HELP,
    ],
    action: Action::Subcommands,
};

const OPTIONS: Command = Command {
    name: "options",
    usage: "",
    short: "Lists the global flags",
    long: "",
    group: Group::Utility,
    flags: &[],
    shared: &[],
    commands: &[],
    action: Action::Options,
};

const HELP: Command = Command {
    name: "help",
    usage: "[command]",
    short: "Shows help for a command",
    long: "",
    group: Group::Utility,
    flags: &[],
    shared: &[],
    commands: &[],
    action: Action::Help,
};

/// Declares a subcommand without flags.
const fn sub(
    name: &'static str,
    usage: &'static str,
    short: &'static str,
    run: fn(&mut Session<'_>, Parsed) -> Done,
) -> Command {
    sub_with(name, usage, short, &[], run)
}

/// Declares a subcommand with flags.
const fn sub_with(
    name: &'static str,
    usage: &'static str,
    short: &'static str,
    flags: &'static [Flag],
    run: fn(&mut Session<'_>, Parsed) -> Done,
) -> Command {
    Command {
        name,
        usage,
        short,
        long: "",
        group: Group::Sub,
        flags,
        shared: &[],
        commands: &[],
        action: Action::Run(run),
    }
}

/// Returns exactly `N` arguments, or fails with the given message.
fn arguments<const N: usize>(flags: &Parsed, text: &str) -> Result<[Vec<u8>; N], Failure> {
    let given = flags.args.clone();
    given.try_into().map_err(|_| Failure::args(text))
}

/// Sends a request that changes a user or role, and prints a confirmation.
fn change<Q, R>(
    session: &mut Session<'_>,
    mut flags: Parsed,
    method: &Method<Q, R>,
    request: Q,
    confirmation: impl Into<Vec<u8>>,
    header: impl FnOnce(R) -> Option<pb::ResponseHeader>,
) -> Done
where
    Q: prost::Message + Clone + 'static,
    R: prost::Message + Default + 'static,
{
    let mut context = session.connect(&mut flags)?;
    let header = header(context.request_without_timeout(method, request)?);
    let reply = Reply::Done(confirmation.into(), header.as_ref());
    context.print(|printer, out| printer.access(out, &reply))
}

/// A command that only groups others.
const fn group(
    name: &'static str,
    short: &'static str,
    group: Group,
    commands: &'static [Command],
) -> Command {
    Command {
        name,
        usage: "",
        short,
        long: "",
        group,
        flags: &[],
        shared: &[],
        commands,
        action: Action::Subcommands,
    }
}
