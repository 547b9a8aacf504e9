use std::fs;
use std::path::{Path, PathBuf};

use clap::ArgMatches;

use super::{apply, render};

const PLAIN: &str =
    "api-port: 7443\nno-node: true\nnode-name: 1.10\ntls-san: [a.example, b.example]\n";

/// The matches of the innermost subcommand.
fn parse(line: &str, file: &Path, installed: &[PathBuf]) -> anyhow::Result<ArgMatches> {
    let words = ["pintle"].into_iter().chain(line.split(' '));
    let words = words.map(|word| {
        if word == "FILE" {
            file.into()
        } else {
            word.into()
        }
    });
    let (command, arguments) = apply(crate::command(), words.collect(), || installed.to_vec())?;
    let mut matches = command.try_get_matches_from(arguments)?;
    while let Some((_, below)) = matches.remove_subcommand() {
        matches = below;
    }
    Ok(matches)
}

/// The values of some flags, with `DIR` for the file's directory.
fn read(line: &str, content: &[u8], ids: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("c.yaml");
    fs::write(&file, content).unwrap();
    let text = match parse(line, &file, std::slice::from_ref(&file)) {
        Ok(matches) => {
            let values = ids.split(' ').flat_map(|id| matches.get_raw(id)).flatten();
            let values: Vec<&str> = values.map(|value| value.to_str().unwrap().trim()).collect();
            values.join(" ")
        }
        Err(error) => format!("{error:#}"),
    };
    text.replace(directory.path().to_str().unwrap(), "DIR")
}

#[test]
fn a_file_reads_the_same_however_it_is_written() {
    let wide = PLAIN.encode_utf16().flat_map(u16::to_le_bytes);
    for content in [
        PLAIN.as_bytes().to_vec(),
        format!("\u{feff}{}", PLAIN.replace('\n', "\r\n")).into(),
        [0xff, 0xfe].into_iter().chain(wide).collect(),
        [
            b"---\n# caf\xe9\n",
            PLAIN.replace('\n', " # why\n\n").as_bytes(),
        ]
        .concat(),
        PLAIN
            .replace("[a.example, b.example]", "a.example, b.example")
            .into(),
        PLAIN
            .replace("[a.example, b.example]", "\n- a.example\n- 'b.example'")
            .into(),
        PLAIN
            .replace("7443", "\"7443\"")
            .replace("true", "Yes")
            .into(),
    ] {
        for line in ["up --config FILE", "--config FILE"] {
            let found = read(line, &content, "api_port no_node node_name tls_san");
            assert_eq!(found, "7443 true 1.10 a.example b.example", "{content:?}");
        }
    }
    for text in ["0644", "no", "1e3", "2024_01"] {
        let content = format!("node-name: {text}");
        assert_eq!(
            read("up --config FILE", content.as_bytes(), "node_name"),
            text
        );
    }
    assert_eq!(read("up --config FILE", b"# nothing\n", "api_port"), "6443");
    assert_eq!(
        read("up --config FILE", b"no-node: false\ntls-san:", "no_node"),
        "false"
    );
}

#[test]
fn the_command_line_wins() {
    let line = "up --tls-san c.example --config FILE --api-port 1";
    let found = read(line, PLAIN.as_bytes(), "api_port node_name tls_san");
    assert_eq!(found, "1 1.10 c.example");
}

#[test]
fn commands_beside_a_server_find_its_data_directory() {
    for (line, expected) in [
        ("down --config FILE", "DIR/data"),
        ("image ls --config FILE", "DIR/data"),
        ("image --config FILE ls --data-dir other", "other"),
        // By the installed service.
        ("image ls", "DIR/data"),
        ("doctor", "DIR/data"),
        ("down --purge", "pintle-data"),
        ("snapshot list", "DIR/data"),
        ("up", "pintle-data"),
    ] {
        let content = b"data-dir: data\nserver: https://192.0.2.1:6443\n";
        assert_eq!(read(line, content, "data_dir"), expected, "{line}");
    }
}

#[test]
fn a_mistake_is_reported_with_file_line_and_key() {
    for (content, expected) in [
        (
            "no-node: true\napi-prot: 1",
            ":2: unknown key \"api-prot\": the nearest valid key is \"api-port\"",
        ),
        (
            "dataDir: x",
            ":1: unknown key \"dataDir\": the nearest valid key is \"data-dir\"",
        ),
        (
            "tls-san: a\n\ntls-san: b",
            ":3: tls-san: line 1 has set it already",
        ),
        (
            "api-port: many",
            ":1: invalid value for key \"api-port\": invalid digit",
        ),
        (
            "log-level: loud",
            ":1: invalid value for key \"log-level\": expected one of error, warn",
        ),
        (
            "api-port: [1]",
            ":1: key \"api-port\" takes one value, not a list",
        ),
        ("api-port:", ":1: key \"api-port\" has no value"),
        ("no-node: 2", ":1: key \"no-node\" takes true or false"),
        (
            "tls-san: {a: b}",
            ":1: key \"tls-san\" takes a string or a list of strings",
        ),
        ("data-dir: ~/x", ":1: key \"data-dir\" starts with ~"),
        ("server: x", ":1: key \"server\" is a flag of `pintle join`"),
        ("config: x", ":1: key \"config\" is not allowed"),
        (
            "no-node: true\n\tapi-port: 1",
            ":2: invalid YAML: indent with spaces",
        ),
        ("api-port=1", ":1: expected fields"),
        ("api-port: 1\n---\nno-node: true", ":3: a second document"),
    ] {
        let error = read("up --config FILE", content.as_bytes(), "api_port");
        assert!(
            error.starts_with(&format!("DIR/c.yaml{expected}")),
            "{error}"
        );
    }
}

#[test]
fn rendered_flags_read_back() {
    let line = "up --no-node --node-name=no --tls-san=a,b --data-dir=/a:#b";
    let matches = parse(line, Path::new(""), &[]).unwrap();
    let text = render(crate::command().find_subcommand("up").unwrap(), &matches).unwrap();
    let found = read(
        "up --config FILE",
        text.as_bytes(),
        "no_node node_name tls_san data_dir",
    );
    assert_eq!(found, "true no a b /a:#b");
}

#[test]
fn a_file_beyond_the_limits_is_refused() {
    let aliases = format!(
        "node-name: &a {}\ntls-san: [{}]",
        "x".repeat(200_000),
        "*a,".repeat(10_000)
    );
    for (content, expected) in [
        ("#".repeat(256 << 10), "smaller than 256 KiB"),
        (aliases, "the aliases expand to too much"),
    ] {
        let error = read("up --config FILE", content.as_bytes(), "");
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn only_a_command_that_never_restarts_takes_a_pipe() {
    use std::os::fd::AsRawFd as _;
    let with_pipe = |line| {
        let (pipe, _) = std::io::pipe().unwrap();
        let path = PathBuf::from(format!("/dev/fd/{}", pipe.as_raw_fd()));
        parse(line, &path, &[])
    };
    let error = with_pipe("up --config FILE").unwrap_err();
    assert!(error.to_string().contains("is a pipe"), "{error}");
    assert!(with_pipe("doctor --config FILE").is_ok());
}
