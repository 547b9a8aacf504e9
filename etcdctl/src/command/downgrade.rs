//! The `downgrade validate`, `enable` and `cancel` commands.

use proto::etcdserverpb as pb;
use proto::etcdserverpb::downgrade_request::DowngradeAction;

use super::{group, sub};
use crate::client::method;
use crate::exit::{Done, Failure};
use crate::flag::{Parsed, lossy};
use crate::session::Session;
use crate::tree::{Command, Group};

pub(super) const COMMAND: Command = group(
    "downgrade",
    "Manages a downgrade of the cluster to an older version",
    Group::Maintenance,
    &[
        sub(
            "validate",
            "<version>",
            "Checks that a downgrade is possible",
            validate,
        ),
        sub("enable", "<version>", "Starts a downgrade", enable),
        sub("cancel", "", "Cancels a downgrade", cancel),
    ],
);

fn validate(session: &mut Session<'_>, flags: Parsed) -> Done {
    let version = version(&flags)?;
    send(
        session,
        flags,
        "validate",
        DowngradeAction::Validate,
        version,
    )
}

fn enable(session: &mut Session<'_>, flags: Parsed) -> Done {
    let version = version(&flags)?;
    send(session, flags, "enable", DowngradeAction::Enable, version)
}

fn cancel(session: &mut Session<'_>, flags: Parsed) -> Done {
    let none = String::new();
    send(session, flags, "cancel", DowngradeAction::Cancel, none)
}

fn version(flags: &Parsed) -> Result<String, Failure> {
    match flags.args.as_slice() {
        [] => Err(Failure::args("TARGET_VERSION not provided")),
        [version] if version.is_empty() => Err(Failure::args("target version not provided")),
        [version] => Ok(lossy(version)),
        _ => Err(Failure::args("too many arguments")),
    }
}

fn send(
    session: &mut Session<'_>,
    mut flags: Parsed,
    name: &'static str,
    action: DowngradeAction,
    version: String,
) -> Done {
    let mut context = session.connect(&mut flags)?;
    let request = pb::DowngradeRequest {
        action: action.into(),
        version,
    };
    let reply = context.request(&method::DOWNGRADE, request)?;
    context.print(|printer, out| printer.downgrade(out, name, &reply))
}
