use super::*;
use crate::flag::tests::{NAMES, Recorder};

impl FlagSet for Recorder {
    fn lookup_shorthand(&self, letter: char) -> Option<Self::Flag> {
        NAMES.into_iter().find(|name| name.starts_with(letter))
    }

    fn names(&self, flag: Self::Flag) -> (&str, Option<char>) {
        (flag, flag.chars().next())
    }
}

fn run(line: &str) -> Result<(String, Positional), Error> {
    let args: Vec<&str> = line.split(' ').collect();
    let mut flags = Recorder::default();
    parse(&mut flags, &args).map(|positional| (flags.0.join(" "), positional))
}

#[test]
fn flags_and_arguments_mix_until_the_dash() {
    let (values, positional) = run("x -al1 -l=2 -l 3 --all false --limit 4 -- -a").unwrap();
    assert_eq!(values, "all=true limit=1 limit=2 limit=3 all=true limit=4");
    assert_eq!(positional.args, [&b"x"[..], b"false", b"-a"]);
    assert_eq!(positional.dash, Some(2));
}

#[test]
fn errors_have_pflags_messages() {
    for (line, expected) in [
        ("--=1", "bad flag syntax: --=1"),
        ("--x=1", "unknown flag: --x"),
        ("-axy", "unknown shorthand flag: 'x' in -xy"),
        ("--limit", "flag needs an argument: --limit"),
        ("-al", "flag needs an argument: 'l' in -l"),
        (
            "-lx",
            r#"invalid argument "x" for "-l, --limit" flag: parse error"#,
        ),
    ] {
        assert_eq!(run(line).unwrap_err().to_string(), expected, "{line}");
    }
}
