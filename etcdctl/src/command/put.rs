//! The `put` command: writes a key.

use std::io::{ErrorKind, Read};

use gocompat::strconv;
use proto::etcdserverpb as pb;

use crate::client::method;
use crate::exit::{Done, Failure};
use crate::flag::{Flag, Kind, Parsed};
use crate::session::Session;
use crate::tree::{Action, Command, Group};

pub(super) const COMMAND: Command = Command {
    name: "put",
    usage: "[flags] <key> [value]",
    short: "Stores a value under a key",
    long: "\
Stores a value under a key.

Without a value on the command line, standard input is the value, byte for byte:
  etcdctl put config < config.json

A key or value that starts with '-' goes after '--':
  etcdctl put -- -key- -value-",
    group: Group::KeyValue,
    flags: FLAGS,
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

pub(super) const FLAGS: &[Flag] = &[
    Flag::new(
        "lease",
        Kind::Text,
        "0",
        "ID of the lease to attach the key to, in hexadecimal",
    ),
    Flag::switch("prev-kv", "print the previous key and value"),
    Flag::switch(
        "ignore-value",
        "keep the current value and update only the lease",
    ),
    Flag::switch(
        "ignore-lease",
        "keep the current lease and update only the value",
    ),
];

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let request = request(&flags, &mut session.io.stdin)?;
    let mut context = session.connect(&mut flags)?;
    let reply = context.request(&method::PUT, request)?;
    context.print(|printer, out| printer.put(out, &reply))
}

/// Builds the request. A missing value is read from `stdin`.
pub(super) fn request(flags: &Parsed, stdin: &mut dyn Read) -> Result<pb::PutRequest, Failure> {
    const USAGE: &str = "put command needs 1 argument and input from stdin or 2 arguments";
    let Some(key) = flags.args.first() else {
        return Err(Failure::args(USAGE));
    };
    let ignore_value = flags.switch("ignore-value");
    if ignore_value && flags.args.len() > 1 {
        let text = "put command needs only 1 argument when 'ignore-value' is set";
        return Err(Failure::args(text));
    }
    let mut piped = Vec::new();
    let value = match flags.args.get(1) {
        _ if ignore_value => Vec::new(),
        Some(value) => value.clone(),
        None => match stdin.read_to_end(&mut piped) {
            Ok(1..) => piped,
            Err(why) if why.kind() == ErrorKind::FileTooLarge => {
                return Err(Failure::args(why.to_string()));
            }
            _ => return Err(Failure::args(USAGE)),
        },
    };
    let lease = strconv::parse_int(flags.text("lease"), 16)
        .map_err(|why| Failure::args(format!("bad lease ID ({why}), expecting ID in Hex")))?;
    Ok(pb::PutRequest {
        key: key.clone().into(),
        value: value.into(),
        lease,
        prev_kv: flags.switch("prev-kv"),
        ignore_value,
        ignore_lease: flags.switch("ignore-lease"),
    })
}
