//! The data directory of a released commit opens, with everything that was written to it.
//!
//! `golden-store.make.sh` beside the archive shows what that is: history, leases, users and v2 keys, partly in the
//! checkpoint and partly in the log alone. `golden-store.expect` is what that commit read from it.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::{Options, Server};
use regex::Regex;
use sha2::{Digest as _, Sha256};

const LIMIT: Duration = Duration::from_secs(60);
const ROOT: &str = "root:golden-root";
const READER: &str = "reader:golden-reader";

/// Queries a server, and keeps a transcript.
struct Session {
    server: Server,
    transcript: String,
}

impl Session {
    fn command(&self, user: &str, arguments: &str) -> Command {
        let mut command = Command::new(harness::binary("etcdctl").unwrap());
        command.args(["--endpoints", &self.server.endpoint(), "--user", user]);
        command.args(["--command-timeout=50s", "--dial-timeout=50s"]);
        command.args(arguments.split(' '));
        command
    }

    /// The lines that etcdctl prints, without its log.
    fn lines(&self, user: &str, arguments: &str) -> Vec<String> {
        let output = harness::output(&mut self.command(user, arguments), LIMIT).unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let lines = text.lines().filter(|line| !line.starts_with("{\"level\""));
        lines.map(str::to_owned).collect()
    }

    /// The command line, and then what it prints.
    fn echoed(&self, arguments: &str) -> Vec<String> {
        [
            vec![format!("$ etcdctl {arguments}")],
            self.lines(ROOT, arguments),
        ]
        .concat()
    }

    fn record(&mut self, text: &str) {
        self.transcript += text.trim_end_matches('\n');
        self.transcript.push('\n');
    }

    fn show(&mut self, arguments: &str, separator: &str) {
        self.record(&self.echoed(arguments).join(separator));
    }

    fn keys(&mut self) {
        for prefix in ["history", "text", "txn", "leased", "tail"] {
            self.show(&format!("get /{prefix}/ --prefix -w json"), "\n");
        }
        self.show("get /fill/ --prefix", " ");
        for key in ["/big/packs", "/big/hashes"] {
            let value = self.lines(ROOT, &format!("get {key} --print-value-only"));
            let digest = Sha256::digest(value.join("\n") + "\n");
            self.record(&format!("{key} {digest:x}  -"));
        }
        for revision in [13, 14, 20, 31] {
            self.show(&format!("get /history/ --prefix --rev {revision}"), " ");
        }
        self.show("endpoint hashkv -w json", "\n");
    }

    fn leases(&mut self) {
        let mut leases = self.echoed("lease list");
        leases.sort();
        self.record(&leases.join("\n"));
        for lease in 1001..=1004 {
            self.show(&format!("lease timetolive {lease}"), "\n");
        }
    }

    fn users(&mut self) {
        for arguments in [
            "auth status",
            "user list",
            "role list",
            "user get reader",
            "role get reader",
            "role get late",
        ] {
            self.show(arguments, "\n");
        }
        self.record(
            "$ as reader: get /history/a, get /tail/key, put /history/a; as nobody: get /history/a",
        );
        for (user, arguments) in [
            (READER, "get /history/a"),
            (READER, "get /tail/key"),
            (READER, "put /history/a x"),
            ("", "get /history/a"),
        ] {
            self.record(&self.lines(user, arguments).join("\n"));
        }
    }

    fn v2(&mut self) {
        for path in [
            "keys/?recursive=true&sorted=true",
            "keys/_hidden",
            "auth/roles/two",
        ] {
            let mut stream = TcpStream::connect(self.server.endpoint()).unwrap();
            let login = format!("Authorization: Basic {}", STANDARD.encode(ROOT));
            write!(stream, "GET /v2/{path} HTTP/1.0\r\n{login}\r\n\r\n").unwrap();
            let reply = std::io::read_to_string(stream).unwrap();
            let (_, body) = reply.split_once("\r\n\r\n").unwrap();
            self.record(&format!("$ GET /v2/{path}\n{body}"));
        }
    }

    fn watch(&mut self) {
        const EVENTS: usize = 7;
        let arguments = "watch /history/ --prefix --rev 28";
        // Should events be missing, `timeout` ends the wait for them.
        let watch = self.command(ROOT, arguments);
        let mut command = Command::new("timeout");
        command
            .arg(LIMIT.as_secs().to_string())
            .arg(watch.get_program())
            .args(watch.get_args());
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let lines: Vec<String> = lines.take(3 * EVENTS).map_while(Result::ok).collect();
        harness::signal(&mut child, harness::Signal::TERM).unwrap();
        child.wait().unwrap();
        self.record(&format!("$ etcdctl {arguments}\n{}", lines.join(" ")));
    }
}

/// Removes what differs from run to run: the port, terms, time left, dates and the version.
fn masked(transcript: &str, endpoint: &str) -> String {
    let mut text = transcript.replace(endpoint, "127.0.0.1:2379");
    for (pattern, replacement) in [
        (r#","raft_term":[0-9]+"#, ""),
        (r"remaining\([0-9]+s\)", "remaining(long)"),
        (r#","expiration":"[^"]*","ttl":[0-9]+"#, r#","ttl":"long""#),
        (r#","version":"[^"]*""#, ""),
    ] {
        text = Regex::new(pattern)
            .unwrap()
            .replace_all(&text, replacement)
            .into_owned();
    }
    text
}

#[test]
fn the_data_directory_of_565fbf1_opens_whole() {
    opens_whole("565fbf1");
}

#[test]
fn the_data_directory_of_1e08476_opens_whole() {
    opens_whole("1e08476");
}

fn opens_whole(commit: &str) {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/fixtures");
    let fixtures = fixtures.join(commit);
    let dir = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.args(["--no-same-owner", "-xJf"])
        .arg(fixtures.join("golden-store.tar.xz"));
    let unpacked = harness::output(tar.current_dir(dir.path()), LIMIT).unwrap();
    assert!(unpacked.status.success(), "{unpacked:?}");
    fs::rename(dir.path().join("golden-store"), dir.path().join("data")).unwrap();

    let mut options = Options::new(harness::binary("etcd").unwrap()).flags([
        "--name=golden",
        "--enable-v2",
        "--advertise-client-urls=http://localhost:2379",
        "--initial-advertise-peer-urls=http://localhost:2380",
        "--initial-cluster=golden=http://localhost:2380",
    ]);
    options.dir = Some(dir.path().to_owned());
    let mut session = Session {
        server: Server::start_with(options).unwrap(),
        transcript: String::new(),
    };
    session.show("member list", "\n");
    session.keys();
    session.leases();
    session.users();
    session.v2();
    session.watch();
    session.show("put /after upgrade -w json", "\n");

    let found = masked(&session.transcript, &session.server.endpoint());
    let expected = fs::read_to_string(fixtures.join("golden-store.expect")).unwrap();
    for (found, expected) in found.lines().zip(expected.lines()) {
        assert_eq!(found, expected);
    }
    assert_eq!(found.lines().count(), expected.lines().count());
}
