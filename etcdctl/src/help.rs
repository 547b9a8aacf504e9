//! Help and usage texts, generated from the command tree.

use std::io::{self, Write};

use crate::exit::Done;
use crate::flag::{self, table};
use crate::globals;
use crate::tree::{Action, Command, Found, Group};

/// The whole help of a command, on stdout.
pub(crate) fn full(found: &Found, out: &mut dyn Write) -> Done {
    let command = found.command();
    let text = if command.long.is_empty() {
        command.short
    } else {
        command.long
    };
    writeln!(out, "{}\n", text.trim())?;
    usage(found, out)?;
    if !matches!(command.action, Action::Options) {
        writeln!(out, "\n`etcdctl options` lists the global flags.")?;
    }
    Ok(())
}

/// Usage line, subcommands and flags.
pub(crate) fn usage(found: &Found, out: &mut dyn Write) -> io::Result<()> {
    let command = found.command();
    writeln!(out, "Usage:")?;
    let name = found.full_name();
    match command.action {
        Action::Subcommands => writeln!(out, "  {name} <command>")?,
        _ => writeln!(out, "  {name} {}", command.usage)?,
    }
    if command.group == Group::Root {
        return root_commands(command, out);
    }
    if !command.commands.is_empty() {
        writeln!(out, "\nCommands:")?;
        list(command.commands.iter(), out)?;
    }
    let mut own = found.own();
    own.push(&flag::HELP);
    writeln!(out, "\nFlags:")?;
    out.write_all(table(own, None).as_bytes())?;
    let above = found.path.split_last().map_or(&[][..], |(_, above)| above);
    let groups = above.iter().skip(1);
    let shared: Vec<_> = groups.flat_map(|c| c.shared).collect();
    if !shared.is_empty() {
        writeln!(out, "\nFlags of all `{}` commands:", above[1].name)?;
        out.write_all(table(shared, None).as_bytes())?;
    }
    Ok(())
}

fn root_commands(root: &Command, out: &mut dyn Write) -> io::Result<()> {
    let groups = [
        (Group::KeyValue, "Keys and values"),
        (Group::Maintenance, "Cluster and maintenance"),
        (Group::Concurrency, "Locks and elections"),
        (Group::Authentication, "Users and roles"),
        (Group::Utility, "Utilities"),
    ];
    for (group, title) in groups {
        writeln!(out, "\n{title}:")?;
        let members = root.commands.iter().filter(|c| c.group == group);
        list(members, out)?;
    }
    writeln!(
        out,
        "\nRun `etcdctl <command> --help` for details of a command."
    )
}

fn list<'a>(commands: impl Iterator<Item = &'a Command>, out: &mut dyn Write) -> io::Result<()> {
    let mut commands: Vec<_> = commands.collect();
    commands.sort_unstable_by_key(|c| c.name);
    let width = commands.iter().map(|c| c.name.len()).max().unwrap_or(0);
    for command in commands {
        writeln!(out, "  {:width$}  {}", command.name, command.short)?;
    }
    Ok(())
}

/// Prints the output of `etcdctl options`.
pub(crate) fn options(out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "Global flags, accepted by every command. Each can also be set by an environment variable: ETCDCTL_"
    )?;
    writeln!(
        out,
        "plus the flag's name in upper case with _ for -, as in ETCDCTL_ENDPOINTS.\n"
    )?;
    out.write_all(table(globals::FLAGS.iter(), None).as_bytes())
}
