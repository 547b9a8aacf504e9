//! The `migration` commands: their flags and output. [`crate::migration`] does the work.

use std::ffi::OsStr;
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::signals::{Signals, hangup};
use super::{arguments, group, sub};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed, lossy};
use crate::globals::{self, Globals};
use crate::migration::{self, Accepted, Error, Gateways, Migration, Options};
use crate::session::Session;
use crate::tree::{Action, Command, Group};

pub(super) const COMMAND: Command = group(
    "migration",
    "Moves a running cluster to another one, without stopping its clients",
    Group::Maintenance,
    &[
        RUN,
        sub(
            "status",
            "<directory>",
            "Shows how far a migration has come",
            status,
        ),
        Command {
            flags: &[Flag::new(
                "catch-up-timeout",
                Kind::Duration,
                "10m",
                "how long to wait for the target to catch up and be verified, before giving up",
            )],
            ..sub(
                "switch",
                "<directory> [flags]",
                "Tells a running migration to switch, and waits for it",
                switch,
            )
        },
        sub(
            "abort",
            "<directory>",
            "Ends a migration, and leaves the source serving",
            abort,
        ),
    ],
);

const RUN: Command = Command {
    name: "run",
    usage: "<directory> [flags]",
    short: "Starts or resumes a migration, and follows the source until the switch",
    long: "\
Writes <directory>/seed.db from the cluster at --endpoints, waits until the target has been
restored from that file and started, and replays every revision there until `migration switch`.
After any interruption, run the same command again.",
    group: Group::Sub,
    flags: FLAGS,
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

const FLAGS: &[Flag] = &[
    text(
        "target",
        "client URLs of all members of the target, separated by commas",
    ),
    text(
        "target-cacert",
        "CA bundle used to verify the target (default: --cacert)",
    ),
    text(
        "target-cert",
        "client certificate file for the target (default: --cert)",
    ),
    text(
        "target-key",
        "private key file of --target-cert (default: --key)",
    ),
    text(
        "gateways",
        "--migration-addr of every gateway, separated by commas, or `none`",
    ),
    text("gateway-token-file", "file with the gateways' secret"),
    Flag::new(
        "switch-timeout",
        Kind::Duration,
        "5s",
        "how long clients may wait before a switch is undone",
    ),
    text(
        "hidden-v2-keys",
        "v2 keys and directories to copy whose name begins with `_`, separated by commas; no listing shows them",
    ),
    Flag::switch("discard-v2-keys", "leave the keys of the v2 API behind"),
    Flag::switch(
        "leave-clients-behind",
        "switch although clients remain at the source, where they read old data and keep lost locks",
    ),
];

/// Leaves a margin to the time after which a gateway ends a hold by itself.
const SWITCH_TIMEOUT_MAX: Duration = Duration::from_secs(60);

const fn text(name: &'static str, help: &'static str) -> Flag {
    Flag::new(name, Kind::Text, "", help)
}

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let directory = directory(&flags)?;
    let context = session.open(&mut flags)?;
    context.globals.check()?;
    let options = Options {
        target: target(&flags, &context.globals)?,
        gateways: gateways(&flags)?,
        switch_timeout: flags.duration("switch-timeout"),
        hidden_v2_keys: lossy(flags.text("hidden-v2-keys"))
            .split_terminator(',')
            .map(|it| format!("/{}", it.trim().trim_matches('/')))
            .collect(),
        accepted: Accepted {
            v2_keys: flags.switch("discard-v2-keys"),
            clients: flags.switch("leave-clients-behind"),
        },
        source: context.globals,
        clock: context.io.clock,
    };
    if options.switch_timeout.is_zero() || options.switch_timeout > SWITCH_TIMEOUT_MAX {
        return Err(Failure::args(
            "--switch-timeout must be above 0 and at most 1m",
        ));
    }
    let differs_in_tls = options.source.tls.is_some() != options.target.tls.is_some();
    if differs_in_tls && !options.gateways.addresses.is_empty() {
        return Err(Failure::args(
            "only one of source and target uses TLS, so the gateways' clients would fail after the switch",
        ));
    }
    let mut signals = Signals::new(&context.runtime)?;
    let mut hangups = hangup(&context.runtime)?;
    let hung_up = async {
        match &mut hangups {
            Some(signal) => signal.recv().await,
            None => std::future::pending().await,
        }
    };
    let interrupted = async {
        signals.unless_received(hung_up).await;
    };
    let out = &mut *context.io.stdout;
    Ok(context
        .runtime
        .block_on(Migration::run(&directory, options, interrupted, out))?)
}

fn status(session: &mut Session<'_>, flags: Parsed) -> Done {
    let status = migration::status(&directory(&flags)?)?;
    Ok(writeln!(session.io.stdout, "{status}")?)
}

fn switch(session: &mut Session<'_>, flags: Parsed) -> Done {
    let patience = flags.duration("catch-up-timeout");
    let report = migration::switch(&directory(&flags)?, patience, &mut *session.io.stderr)?;
    Ok(writeln!(session.io.stdout, "{report}")?)
}

fn abort(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let directory = directory(&flags)?;
    let context = session.open(&mut flags)?;
    let aborting = migration::abort(&directory, context.globals, context.io.clock);
    let report = context.runtime.block_on(aborting)?;
    Ok(writeln!(context.io.stdout, "{report}")?)
}

fn directory(flags: &Parsed) -> Result<PathBuf, Failure> {
    let [path] = arguments(flags, "migration commands take one argument <directory>")?;
    Ok(OsStr::from_bytes(&path).into())
}

fn target(flags: &Parsed, source: &Globals) -> Result<Globals, Failure> {
    let endpoints = list(flags, "target");
    if endpoints.is_empty() {
        return Err(Failure::args(
            "--target must name the client URLs of the new cluster",
        ));
    }
    let files = ["cert", "key", "cacert"].map(|name| {
        let own = format!("target-{name}");
        flags.text(if flags.changed(&own) { &own } else { name })
    });
    let tls = globals::tls(
        files,
        flags.switch("insecure-transport"),
        flags.switch("insecure-skip-tls-verify"),
        &endpoints,
    )?;
    Ok(Globals {
        endpoints,
        tls,
        login: None,
        token: None,
        send_max: usize::MAX,
        ..source.clone()
    })
}

fn gateways(flags: &Parsed) -> Result<Gateways, Failure> {
    let addresses = list(flags, "gateways");
    if addresses == ["none"] {
        return Ok(Gateways::default());
    }
    let token_file = Path::new(OsStr::from_bytes(flags.text("gateway-token-file")));
    if addresses.is_empty() || token_file.as_os_str().is_empty() {
        return Err(Failure::args(
            "give --gateways and --gateway-token-file, or --gateways=none to move the clients yourself: \
             one that stays with the source keeps reading old data there",
        ));
    }
    Ok(Gateways {
        addresses,
        token_file: std::path::absolute(token_file)?,
    })
}

fn list(flags: &Parsed, name: &str) -> Vec<String> {
    let text = lossy(flags.text(name));
    let items = text.split(',').map(str::trim);
    items
        .filter(|item| !item.is_empty())
        .map(str::to_owned)
        .collect()
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::new(exit::ERROR, error.to_string())
    }
}
