//! `make-mirror`: both clients produce the same mirror, revision by revision, and a failover does not spoil ours.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, OnceLock};
use std::thread;

use harness::{Server, wait_until};

use crate::process::Etcdctl;
use crate::script::{Case, read};
use crate::side::Side;

fn case(line: &str) -> Case {
    read(line).remove(0)
}

/// All keys of a side's server, with their revisions; none of it depends on the server.
fn keys(side: &mut Side) -> String {
    let outcome = side.run(&case("get \"\" --prefix -w json"));
    let text = String::from_utf8(outcome.stdout).unwrap();
    let (_, kvs) = text.split_once("\"kvs\":").unwrap_or_default();
    kvs.to_owned()
}

/// Fills a source, changes it while it is mirrored, and returns the destination's contents.
fn mirrored(mut source: Side, mut destination: Side, flags: &str) -> String {
    let change = |source: &mut Side, line: &str| {
        assert_eq!(source.run(&case(line)).code, 0, "{line}");
    };
    for line in ["put a/1 one", "put b other", "put a/2 two", "put a/1 again"] {
        change(&mut source, line);
    }
    let endpoint = destination.server.endpoint();
    let mirror = source.spawn(&case(&format!("make-mirror {endpoint} {flags}")));
    let has = |destination: &mut Side, value: &str| keys(destination).contains(value);
    // With --rev, the earlier keys arrive as events.
    wait_until(|| has(&mut destination, "YWdhaW4="));
    for line in [
        "txn < \"\\n\\nput a/3 three\\nput b four\\ndel a/2\\n\\n\\n\"",
        "del a/1",
        "put a/last END",
    ] {
        change(&mut source, line);
    }
    wait_until(|| has(&mut destination, "RU5E"));
    drop(mirror);
    keys(&mut destination)
}

#[test]
fn mirrors_are_made_as_etcdctl_makes_them() {
    for flags in [
        "--prefix a",
        "--prefix a/ --dest-prefix copies/of/",
        "--prefix a/ --no-dest-prefix --max-txn-ops 1",
        "--prefix a/ --rev 2",
    ] {
        let ours = mirrored(Side::ours(), Side::real(), flags);
        let real = mirrored(Side::real(), Side::real(), flags);
        assert_eq!(ours, real, "{flags}");
        assert!(ours.contains("RU5E"), "{ours}");
    }
}

#[test]
fn an_abandoned_put_does_not_restore_a_deleted_key() {
    let [source, destination] = [(); 2].map(|()| start());
    run(&source, "put first 1");
    let (_mirror, held) = mirror_with_a_stall(&source, &destination);
    let keys = || run(&destination, "get a z --keys-only").replace("\n\n", " ");
    wait_until(|| keys() == "first ");
    run(&source, "put late 1");
    wait_until(|| keys() == "first late ");
    run(&source, "del late");
    wait_until(|| keys() == "first ");

    let index = || {
        let status = run(&destination, "endpoint status -w json");
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        status[0]["Status"]["raftAppliedIndex"].as_u64().unwrap()
    };
    let before = index();
    let (member, bytes) = held.get().unwrap();
    (&*member).write_all(bytes).unwrap();
    wait_until(|| index() > before);
    run(&source, "put next 2");
    wait_until(|| keys().contains("next"));
    assert_eq!(run(&destination, "get a z"), run(&source, "get a z"));
}

#[test]
fn a_put_that_nothing_can_fence_is_not_repeated() {
    let [source, destination] = [(); 2].map(|()| start());
    run(&source, "put late 1");
    let (mut mirror, _held) = mirror_with_a_stall(&source, &destination);
    assert_eq!(mirror.exit_code(), 1);
    assert!(mirror.stderr().contains("is not repeated"));
    assert_eq!(run(&destination, "get late"), "");
}

/// The connection to the member, and the bytes that were kept from it.
type Held = Arc<OnceLock<(TcpStream, Vec<u8>)>>;

/// Starts a mirror with two ways to the destination. The connection that first carries the key `late` stalls.
fn mirror_with_a_stall(source: &Server, destination: &Server) -> (Etcdctl, Held) {
    let held = Held::default();
    let ways = [(); 2].map(|()| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (held, endpoint) = (held.clone(), destination.endpoint());
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let (held, endpoint) = (held.clone(), endpoint.clone());
                thread::spawn(move || forward(client, TcpStream::connect(endpoint)?, &held));
            }
        });
        address
    });
    let (from, to) = (source.endpoint(), ways.join(","));
    let mirror = Etcdctl::start(&[], &["--endpoints", &from, "make-mirror", &to]);
    (mirror, held)
}

fn forward(mut client: TcpStream, mut member: TcpStream, held: &Held) -> io::Result<()> {
    let (mut from, mut to) = (member.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut from, &mut to));
    let mut buffer = vec![0; 1 << 16];
    while let length @ 1.. = client.read(&mut buffer)? {
        let bytes = &buffer[..length];
        let is_late = bytes.windows(4).any(|word| word == b"late");
        if is_late && held.set((member.try_clone()?, bytes.to_vec())).is_ok() {
            break;
        }
        member.write_all(bytes)?;
    }
    Ok(())
}

fn start() -> Server {
    Server::start(harness::binary("etcd").unwrap(), &[]).unwrap()
}

fn run(server: &Server, line: &str) -> String {
    let line = format!(
        "--endpoints={} --dial-timeout=30s --command-timeout=30s {line}",
        server.endpoint()
    );
    Etcdctl::start(&[], &Vec::from_iter(line.split(' '))).succeeds()
}
