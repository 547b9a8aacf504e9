//! `etcdutl`: inspects and restores snapshots offline, with the commands, output and exit codes of etcdutl 3.7.
//!
//! It never modifies a snapshot file it is given, and a failed restore leaves nothing behind.

mod command;
mod completion;
mod data_dir;
mod defrag;
mod hashkv;
mod migrate;
mod point_in_time;
mod printer;
mod restore;
mod salvage;
mod status;
mod usage;

use std::ffi::OsString;
use std::io::{ErrorKind, Write};
use std::os::unix::ffi::OsStringExt;

use command::{Command, GLOBAL_FLAGS, is_prefix};
use gocompat::quote::quote;

use crate::exit::{self, Done, Failure};
use crate::flag::{self, Parsed, lossy};

static ROOT: Command = Command {
    name: "etcdutl",
    synopsis: "",
    summary: "Offline administration of etcd snapshots and data directories.",
    flags: &GLOBAL_FLAGS,
    required: &[],
    argument_count: None,
    children: &[
        completion::COMMAND,
        defrag::COMMAND,
        hashkv::COMMAND,
        Command {
            name: "help",
            synopsis: "help [command]",
            summary: "Shows help for a command",
            flags: &[],
            required: &[],
            argument_count: None,
            children: &[],
            run: None,
        },
        migrate::COMMAND,
        point_in_time::COMMAND,
        Command {
            name: "snapshot",
            synopsis: "snapshot",
            summary: "Inspects and restores snapshot files",
            flags: &[],
            required: &[],
            argument_count: None,
            // The abbreviation `s` means the first that matches, as in etcdutl.
            children: &[restore::COMMAND, status::COMMAND, salvage::COMMAND],
            run: None,
        },
        Command {
            name: "version",
            synopsis: "version",
            summary: "Shows this program's version and its API version",
            flags: &[],
            required: &[],
            argument_count: None,
            children: &[],
            run: Some(version),
        },
    ],
    run: None,
};

/// Runs one command line (`args` without the program's name) and returns its exit code, one of
/// [`exit`]'s. Results go to `out`, everything else to `err`.
pub fn run(
    args: impl IntoIterator<Item = OsString>,
    out: &mut dyn Write,
    err: &mut dyn Write,
) -> u8 {
    let arguments: Vec<Vec<u8>> = args.into_iter().map(OsString::into_vec).collect();
    let (code, text) = match dispatch(&arguments, out, err) {
        Ok(()) => return exit::SUCCESS,
        Err(Failure::Silent(code)) => return code,
        Err(Failure::Output(error)) if error.kind() == ErrorKind::BrokenPipe => return exit::PIPE,
        Err(Failure::Output(error)) => (exit::ERROR, format!("cannot write output: {error}")),
        Err(Failure::Message { code, text }) => (code, text),
    };
    // If stderr cannot be written either, only the exit code reports the failure.
    let _ = writeln!(err, "Error: {text}");
    code
}

fn dispatch(arguments: &[Vec<u8>], out: &mut dyn Write, err: &mut dyn Write) -> Done {
    let (help, arguments) = match arguments.split_first() {
        Some((first, rest)) if is_prefix(first, "help") => (true, rest),
        _ => (false, arguments),
    };
    let (path, rest) = command::find(&ROOT, arguments);
    let command = path.last().copied().unwrap_or(&ROOT);
    let own = command.flags.iter().filter(|_| !path.is_empty());
    let mut known: Vec<_> = own.chain(&GLOBAL_FLAGS).collect();
    known.push(&flag::HELP);
    let mut parsed = Parsed::new(known);
    if let Err(text) = parsed.parse(&rest) {
        writeln!(err, "Error: {text}\n{}", usage::of(&ROOT, &path))?;
        return Err(Failure::new(exit::ERROR, text));
    }
    if let (true, Some(name)) = (path.is_empty(), parsed.args.first()) {
        let text = format!("unknown command {} for \"etcdutl\"", quote(name));
        writeln!(err, "Error: {text}\nRun 'etcdutl --help' for usage.")?;
        return Err(Failure::new(exit::ERROR, text));
    }
    match command.run {
        Some(run) if !help && !parsed.switch("help") => {
            if let Err(text) = check(command, &parsed) {
                writeln!(err, "Error: {text}\n{}", usage::of(&ROOT, &path))?;
                return Err(Failure::new(exit::ERROR, text));
            }
            run(&parsed, out, err)
        }
        _ => Ok(write!(out, "{}", usage::of(&ROOT, &path))?),
    }
}

/// Validates the argument count and required flags, with cobra's messages.
fn check(command: &Command, parsed: &Parsed) -> anyhow::Result<()> {
    let missing = command.required.iter().filter(|name| !parsed.changed(name));
    let missing: Vec<String> = missing.map(|name| quote(name.as_bytes())).collect();
    let given = parsed.args.len();
    if let Some(argument_count) = command.argument_count
        && argument_count != given
    {
        anyhow::bail!("accepts {argument_count} arg(s), received {given}");
    }
    if !missing.is_empty() {
        anyhow::bail!("required flag(s) {} not set", missing.join(", "));
    }
    Ok(())
}

fn version(_: &Parsed, out: &mut dyn Write, _: &mut dyn Write) -> Done {
    writeln!(out, "etcdutl version: {}", crate::VERSION)?;
    writeln!(out, "API version: {}", crate::API_VERSION)?;
    Ok(())
}

/// The text of a flag.
fn text(parsed: &Parsed, name: &str) -> String {
    lossy(parsed.text(name))
}
