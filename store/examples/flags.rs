//! Prints the table of settings as Markdown: what `cargo xtask codegen` writes to docs/store/etcd-flags.md.

use std::io::Write;

use store::config::flags::{ALL, Flag, Status};

const INTRODUCTION: &str = "# Settings of the `etcd` command

A member takes etcd 3.7's flags, `ETCD_*` variables and configuration file, so you can keep your settings. The first two tables list the
flags that differ. See also [the differences in behaviour](../reference/differences.md#from-etcd), and
[the feature gates](../reference/unenforced.md#etcd). `etcd --help` explains the flags, and `cargo xtask codegen` generates this page.

## Flags without effect

A member accepts these flags, but ignores them.

| flag | reason |
|---|---|
";
const ADDED: &str = "
## Flags that etcd lacks

These are for [point-in-time restore](running.md#point-in-time-restore), [scheduled snapshots](snapshots.md),
[the v2 API](running.md#supported-api) and [the audit log](audit.md).
";
const OTHERS: &str = "
## etcd's other flags

These work. `--snapshot-count` [counts only if you change it](running.md#data-directory), and `--cors` and `--host-whitelist` have
[stricter defaults](running.md#web-pages).
";

fn main() -> std::io::Result<()> {
    let mut out = std::io::stdout().lock();
    out.write_all(INTRODUCTION.as_bytes())?;
    for flag in ALL {
        if let Status::NoEffect(reason) = flag.status {
            writeln!(out, "| `--{}` | {reason} |", flag.name)?;
        }
    }
    let (added, others): (Vec<&Flag>, Vec<&Flag>) = ALL
        .iter()
        .filter(|flag| flag.status == Status::Works)
        .partition(|flag| flag.help.contains("(not in etcd)"));
    section(&mut out, ADDED, &added)?;
    section(&mut out, OTHERS, &others)
}

fn section(out: &mut impl Write, text: &str, flags: &[&Flag]) -> std::io::Result<()> {
    writeln!(out, "{text}\n| flag | default | variable |\n|---|---|---|")?;
    for flag in flags {
        let default = match flag.default {
            "" => String::new(),
            text => format!("`{text}`"),
        };
        let (name, variable) = (flag.name, flag.variable());
        writeln!(out, "| `--{name}` | {default} | `{variable}` |")?;
    }
    Ok(())
}
