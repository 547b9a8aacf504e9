//! YAML request bodies: read as any value and as their kind, and printed again.

use api::schema::builtin;
use api::wire::yaml;

use crate::{Target, objects};

pub(crate) const TARGET: Target = Target { seeds, run };

/// The syntax that the sample objects do not use.
const SYNTAX: &[&str] = &[
    "base: &b {size: 0x1F, mode: 0o17, old: 017, big: 1_000, bits: 0b11}\nmore:\n  <<: [*b, {on: yes}]\n  copy: *b\n",
    "- [1.5e+3, -.5, 190:20:30, 2026-01-02, 2026-01-02T03:04:05Z, ~, Null]\n- ? 1\n  : .inf\n",
    "%YAML 1.1\n%TAG !t! tag:yaml.org,2002:\n---\n- !t!str 1\n- !!binary aGk=\n- !!float 1\n- !!int '2'\n...\n",
    "literal: |+2\n    one\n\n  two\nfolded: >-\n  three\n  four # five\n",
    "\u{feff}'it''s': \"\\u00e4\\x41\\U0001F600\\n\\\n  next\"\ntwice: 1\ntwice: 2\n",
];

fn seeds() -> Vec<Vec<u8>> {
    let syntax = SYNTAX.iter().map(|&text| text.to_owned());
    let samples = objects::samples();
    // JSON is YAML in flow style.
    let styles = |(_, object): &(_, _)| [yaml::write(object), object.to_string()];
    syntax
        .chain(samples.iter().flat_map(styles))
        .map(String::into_bytes)
        .collect()
}

fn run(input: &[u8]) {
    let Ok(any) = yaml::read_any(input) else {
        return;
    };
    let printed = yaml::write(&any.value);
    if let Err(error) = yaml::read_any(printed.as_bytes()) {
        panic!("failed to read printed YAML: {error}: {printed:?}");
    }
    if let Some(id) = objects::type_of(&any.value)
        && let Ok(read) = yaml::read(builtin(), id, input)
    {
        objects::assert_readable(id, &read.value);
    }
}
