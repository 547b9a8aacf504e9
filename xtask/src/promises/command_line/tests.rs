use clap::builder::PossibleValue;
use clap::{Arg, Command};

use super::help::parse;

#[test]
fn both_layouts_of_clap_yield_the_same_entries() {
    let output = Arg::new("output").short('o').long("output");
    let values = [PossibleValue::new("text").help("Plain"), "json".into()];
    let listen = Arg::new("listen").long("listen").default_value("[::]:1");
    let name = Arg::new("name").long("name").env("DEMO_UNSET");
    let mut command = Command::new("demo")
        .about("To load it:\n  bash:  source it")
        .subcommand(Command::new("save").about("Save it"))
        .args([output.value_parser(values), listen])
        .arg(name.help("Unlike\n--other [default: the host name]"))
        .after_help("Examples:\n  demo save  # saves");
    for text in [command.render_help(), command.render_long_help()] {
        let help = parse(&text.to_string());
        assert_eq!(help.commands, ["save", "help"]);
        let expected = "--output --output|-o --output?text --output?json --listen --listen=[::]:1 \
            --name --name$DEMO_UNSET --help --help|-h";
        assert_eq!(help.arguments.join(" "), expected);
    }
}

#[test]
fn the_layouts_of_etcd_and_its_tools_are_read() {
    for (rows, expected) in [
        ("  --name 'a'\n    --other wins.", "--name --name=a"),
        (
            "  --gates ''\n    A=true|false (BETA - default=true)",
            "--gates --gates=A=true",
        ),
        (
            "  -w, --out string   format (default \"simple\")",
            "--out --out|-w --out=simple",
        ),
        ("  --peers, -C <text>  members", "--peers --peers|-C"),
    ] {
        let help = parse(&format!("Flags:\n{rows}"));
        assert_eq!(help.arguments.join(" "), expected);
    }
}

#[test]
fn a_rejected_hidden_flag_is_reported() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "cargo --offline\ncargo --removed\n").unwrap();
    let problems = super::rejected(env!("CARGO").as_ref(), file.path()).unwrap();
    assert_eq!(problems.len(), 1);
    assert!(problems[0].contains("--removed"), "{problems:?}");
}
