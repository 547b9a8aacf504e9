//! The `lease grant`, `revoke`, `timetolive`, `list` and `keep-alive` commands.

use std::io::Write;
use std::time::Duration;

use gocompat::strconv;
use proto::etcdserverpb as pb;
use tokio::time::Instant;
use tonic::Status;

use super::{group, sub, sub_with};
use crate::client::keep_alive::{KeepAlive, LeaseLost};
use crate::client::{method, status};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Parsed};
use crate::session::Session;
use crate::tree::{Command, Group};

pub(super) const COMMAND: Command = group(
    "lease",
    "Manages leases; keys attached to a lease are deleted when it expires",
    Group::KeyValue,
    &[
        sub(
            "grant",
            "<ttl>",
            "Creates a lease with a TTL of <ttl> seconds",
            grant,
        ),
        sub(
            "revoke",
            "<leaseID>",
            "Revokes a lease and deletes its keys",
            revoke,
        ),
        sub_with(
            "timetolive",
            "[flags] <leaseID>",
            "Shows the remaining TTL of a lease",
            &[Flag::switch("keys", "show the attached keys as well")],
            time_to_live,
        ),
        sub("list", "", "Lists all leases", list),
        sub_with(
            "keep-alive",
            "[flags] <leaseID>",
            "Renews a lease until interrupted or the lease is revoked",
            &[Flag::switch("once", "renew the lease once and exit")],
            keep_alive,
        ),
    ],
);

/// Without any response, `keep-alive` gives up after `--dial-timeout` and this.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

fn grant(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [ttl] = flags.args.as_slice() else {
        return Err(Failure::args("lease grant command needs TTL argument"));
    };
    let ttl =
        strconv::parse_int(ttl, 10).map_err(|why| Failure::args(format!("bad TTL ({why})")))?;
    let mut context = session.connect(&mut flags)?;
    let request = pb::LeaseGrantRequest { ttl, id: 0 };
    let outcome = context.call(&method::LEASE_GRANT, request, context.timeout());
    let reply = outcome.map_err(|why| wrapped("failed to grant lease", &why))?;
    context.print(|printer, out| printer.lease_grant(out, &reply))
}

fn revoke(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [id] = flags.args.as_slice() else {
        return Err(Failure::args("lease revoke command needs 1 argument"));
    };
    let id = lease_id(id)?;
    let mut context = session.connect(&mut flags)?;
    let request = pb::LeaseRevokeRequest { id };
    let outcome = context.call(&method::LEASE_REVOKE, request, context.timeout());
    let reply = outcome.map_err(|why| wrapped("failed to revoke lease", &why))?;
    context.print(|printer, out| printer.lease_revoke(out, id, &reply))
}

fn time_to_live(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [id] = flags.args.as_slice() else {
        let text = "lease timetolive command needs lease ID as argument";
        return Err(Failure::args(text));
    };
    let id = id.clone();
    let keys = flags.switch("keys");
    let mut context = session.connect(&mut flags)?;
    let request = pb::LeaseTimeToLiveRequest {
        id: lease_id(&id)?,
        keys,
    };
    let reply = context
        .call(&method::LEASE_TIME_TO_LIVE, request, None)
        .map_err(|why| unreachable(&why))?;
    context.print(|printer, out| printer.lease_time_to_live(out, &reply, keys))
}

fn list(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let mut context = session.connect(&mut flags)?;
    let reply = context
        .call(&method::LEASE_LEASES, pb::LeaseLeasesRequest {}, None)
        .map_err(|why| unreachable(&why))?;
    context.print(|printer, out| printer.leases(out, &reply))
}

fn keep_alive(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [id] = flags.args.as_slice() else {
        let text = "lease keep-alive command needs lease ID as argument";
        return Err(Failure::args(text));
    };
    let id = lease_id(id)?;
    let is_once = flags.switch("once");
    let mut context = session.connect(&mut flags)?;
    let timeout = context.globals.dial_timeout + FIRST_RESPONSE_TIMEOUT;
    let mut lease = KeepAlive::new(context.client.clone(), id, Instant::now(), timeout);
    loop {
        let renewal = match is_once {
            true => context.runtime.block_on(lease.renew()),
            false => context.runtime.block_on(lease.next(Duration::ZERO)),
        };
        let reply = match renewal {
            Ok(reply) => reply,
            Err(LeaseLost::Rejected(_, why)) => return Err(unreachable(&why)),
            Err(_) if is_once => {
                let text = "etcdserver: requested lease not found";
                return Err(Failure::new(exit::BAD_CONNECTION, text));
            }
            Err(_) => break,
        };
        context.print(|printer, out| printer.lease_keep_alive(out, &reply))?;
        context.io.stdout.flush()?;
        if is_once {
            return Ok(());
        }
    }
    if context.printer.is_simple() {
        writeln!(context.io.stdout, "lease {id:016x} expired or revoked.")?;
    }
    Ok(())
}

fn lease_id(text: &[u8]) -> Result<i64, Failure> {
    strconv::parse_int(text, 16)
        .map_err(|why| Failure::args(format!("bad lease ID arg ({why}), expecting ID in Hex")))
}

fn wrapped(step: &str, why: &Status) -> Failure {
    Failure::new(exit::ERROR, format!("{step} ({})", status::text(why)))
}

fn unreachable(why: &Status) -> Failure {
    Failure::new(exit::BAD_CONNECTION, status::text(why))
}
