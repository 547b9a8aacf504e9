//! The `auth enable`, `auth disable` and `auth status` commands.

use std::io::Write as _;

use proto::etcdserverpb as pb;
use tonic::Status;

use super::{group, sub};
use crate::client::method;
use crate::exit::{Done, Failure};
use crate::flag::Parsed;
use crate::print::access::Reply;
use crate::session::{Context, Session, request_failed};
use crate::tree::{Command, Group};

pub(super) const COMMAND: Command = group(
    "auth",
    "Enables, disables and reports authentication",
    Group::Authentication,
    &[
        sub("enable", "", "Enables authentication", enable),
        sub("disable", "", "Disables authentication", disable),
        sub(
            "status",
            "",
            "Shows whether authentication is enabled",
            state,
        ),
    ],
);

/// The role that the user root needs.
const ROOT: &str = "root";

fn enable(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    no_arguments(&flags, "enable")?;
    let mut context = session.connect(&mut flags)?;
    loop {
        let timeout = context.timeout();
        let outcome = context.call(&method::AUTH_ENABLE, pb::AuthEnableRequest {}, timeout);
        let Err(why) = outcome else { break };
        if why.message() != "etcdserver: root user does not have root role" {
            return Err(request_failed(why));
        }
        grant_root_role(&mut context).map_err(request_failed)?;
    }
    Ok(writeln!(context.io.stdout, "Authentication Enabled")?)
}

fn grant_root_role(context: &mut Context<'_>) -> Result<(), Status> {
    let timeout = context.timeout();
    let role = pb::AuthRoleAddRequest { name: ROOT.into() };
    context.call(&method::ROLE_ADD, role, timeout)?;
    let grant = pb::AuthUserGrantRoleRequest {
        user: ROOT.into(),
        role: ROOT.into(),
    };
    context.call(&method::USER_GRANT_ROLE, grant, timeout)?;
    Ok(())
}

fn disable(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    no_arguments(&flags, "disable")?;
    let mut context = session.connect(&mut flags)?;
    context.request(&method::AUTH_DISABLE, pb::AuthDisableRequest {})?;
    Ok(writeln!(context.io.stdout, "Authentication Disabled")?)
}

fn state(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    no_arguments(&flags, "status")?;
    let mut context = session.connect(&mut flags)?;
    let reply = context.request(&method::AUTH_STATUS, pb::AuthStatusRequest {})?;
    context.print(|printer, out| printer.access(out, &Reply::Status(&reply)))
}

fn no_arguments(flags: &Parsed, command: &str) -> Done {
    match flags.args.is_empty() {
        true => Ok(()),
        false => Err(Failure::args(format!(
            "auth {command} command does not accept any arguments"
        ))),
    }
}
