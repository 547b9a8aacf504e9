//! HTTP as scripts and small clients speak it. The expected answers are those of etcd 3.4.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;

use harness::{Cluster, ClusterOptions, DEADLINE, wait_until};

use crate::command::etcdctl;

fn member(flags: &[&str]) -> Cluster {
    let etcd = harness::binary("etcd").unwrap();
    Cluster::start(ClusterOptions::new(&etcd, 1).flags(flags.iter().copied())).unwrap()
}

struct Connection(BufReader<TcpStream>);

impl Connection {
    fn to(cluster: &Cluster) -> Self {
        let stream = TcpStream::connect(cluster.endpoint(0)).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        Self(BufReader::new(stream))
    }

    fn send(&mut self, text: &str) {
        self.0.get_mut().write_all(text.as_bytes()).unwrap();
    }

    /// The head of the next response, and its body if it has a length.
    fn response(&mut self) -> String {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(self.0.read_line(&mut head).unwrap(), 0, "closed: {head}");
        }
        let mut lines = head.lines();
        let length = lines.find_map(|it| it.strip_prefix("Content-Length: "));
        let mut body = vec![0; length.map_or(0, |it| it.parse().unwrap())];
        self.0.read_exact(&mut body).unwrap();
        head + &String::from_utf8(body).unwrap()
    }

    fn put(&mut self, target: &str, form: &str) -> String {
        self.send(&format!(
            "PUT {target} HTTP/1.1\r\nHost: a\r\nContent-Type: Application/X-WWW-Form-Urlencoded\r\n\
             Content-Length: {}\r\n\r\n{form}",
            form.len()
        ));
        self.response()
    }
}

#[test]
fn v2_takes_the_spellings_of_scripts() {
    let cluster = member(&["--enable-v2"]);
    let mut connection = Connection::to(&cluster);
    for (target, form, expected) in [
        ("/v2/keys/a", r#"value={"a":"<1>"}"#, r#""action":"set""#),
        (
            r#"/v2/keys/a?prevValue={"a":"<1>"}"#,
            "value=%ff%fe",
            r#""value":"\ufffd\ufffd""#,
        ),
        ("/v2/keys/a?prevValue=%ff%fd", "", r#""errorCode":101"#),
        ("/v2/keys/a?prevValue=%ff%fe", "", "compareAndSwap"),
        ("//v2/keys/a", "", "Location: /v2/keys/a\r"),
    ] {
        let response = connection.put(target, form);
        assert!(response.contains(expected), "{target}: {response}");
    }
}

/// Patroni sends a body with `GET /version`.
#[test]
fn a_body_that_is_not_read_leaves_the_connection_open() {
    let cluster = member(&[]);
    let mut connection = Connection::to(&cluster);
    for _ in 0..3 {
        connection.send("GET /version HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n");
        assert!(connection.response().contains("etcdserver"));
        connection.send("{}");
    }
}

/// python-etcd moves to the next member only then.
#[test]
fn a_v2_watch_breaks_off_when_the_member_stops() {
    let mut cluster = member(&["--enable-v2"]);
    let mut connection = Connection::to(&cluster);
    connection.send("GET /v2/keys/a?wait=true HTTP/1.1\r\nHost: a\r\n\r\n");
    assert!(connection.response().contains("chunked"));
    cluster.stop(0).unwrap();
    let mut rest = String::new();
    let _ = connection.0.read_to_string(&mut rest);
    assert_eq!(rest, "", "there is no last chunk");
}

#[test]
fn the_debug_log_says_who_deleted_a_key() {
    let cluster = member(&["--log-level=debug"]);
    let (success, printed) = etcdctl(&["--endpoints", &cluster.endpoint(0), "del", "/who/did/it"]);
    assert!(success, "{printed}");
    let names_all = |line: &str| {
        let parts = ["DeleteRange", "/who/did/it", "127.0.0.1:"];
        parts.iter().all(|it| line.contains(it))
    };
    wait_until(|| cluster.log(0).lines().any(names_all));
}
