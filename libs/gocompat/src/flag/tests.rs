use super::*;

/// Has the boolean `all` and the integer `limit`, and records each value as `name=value`.
#[derive(Default)]
pub(crate) struct Recorder(pub(crate) Vec<String>);

pub(crate) const NAMES: [&str; 2] = ["all", "limit"];

impl FlagSet for Recorder {
    type Flag = &'static str;
    type Error = ValueError;

    fn lookup(&self, name: &[u8]) -> Option<Self::Flag> {
        NAMES.into_iter().find(|known| known.as_bytes() == name)
    }

    fn is_bool(&self, flag: Self::Flag) -> bool {
        flag == "all"
    }

    fn set(&mut self, flag: Self::Flag, value: &[u8]) -> Result<(), ValueError> {
        self.0.push(match flag {
            "all" => format!("all={}", parse_bool(value)?),
            _ => format!("limit={}", parse_int(value)?),
        });
        Ok(())
    }
}

fn run(line: &str) -> String {
    let args: Vec<&str> = line.split(' ').collect();
    let mut flags = Recorder::default();
    match parse(&mut flags, &args) {
        Ok(rest) => format!("{} | {}", flags.0.join(" "), rest.join(" ")),
        Err(error) => error.to_string(),
    }
}

#[test]
fn flags_end_at_the_first_argument() {
    for (line, expected) in [
        ("-all --limit 0x10 a -all", "all=true limit=16 | a -all"),
        ("--all false", "all=true | false"),
        ("-all=F -limit -1 -- -all", "all=false limit=-1 | -all"),
        ("-limit=1 - -all", "limit=1 | - -all"),
    ] {
        assert_eq!(run(line), expected, "{line}");
    }
}

#[test]
fn errors_have_gos_messages() {
    for (line, expected) in [
        ("---all", "bad flag syntax: ---all"),
        ("-=1", "bad flag syntax: -=1"),
        ("--x=1", "flag provided but not defined: -x"),
        ("--limit", "flag needs an argument: -limit"),
        ("-all=", r#"invalid boolean value "" for -all: parse error"#),
        (
            "-limit 1_",
            r#"invalid value "1_" for flag -limit: parse error"#,
        ),
        (
            "-limit 9223372036854775808",
            r#"invalid value "9223372036854775808" for flag -limit: value out of range"#,
        ),
    ] {
        assert_eq!(run(line), expected, "{line}");
    }
}
