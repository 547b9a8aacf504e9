//! The v2 API on two-member clusters that lose a member, with one cluster per client.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use harness::{DEADLINE, Options, Server, eventually, free_port, wait_until};

use crate::side::{Client, run_unmasked};
use crate::v2::{case, real_client, server};

struct Pair {
    client: Client,
    servers: Vec<Server>,
    /// Values in the output, and their placeholders.
    names: Vec<(String, String)>,
}

impl Pair {
    fn start(client: Client) -> Self {
        let urls = [0, 1].map(|_| format!("http://127.0.0.1:{}", free_port().unwrap()));
        let cluster = format!("m0={},m1={}", urls[0], urls[1]);
        let start = |at: usize| {
            let options = Options::new(server()).flags([
                "--enable-v2".to_owned(),
                format!("--name=m{at}"),
                format!("--listen-peer-urls={}", urls[at]),
                format!("--initial-advertise-peer-urls={}", urls[at]),
                format!("--initial-cluster={cluster}"),
            ]);
            Server::start_with(options).unwrap()
        };
        // A member becomes ready only with a quorum.
        let servers = std::thread::scope(|scope| {
            let starts: Vec<_> = [0, 1].map(|at| scope.spawn(move || start(at))).into();
            starts
                .into_iter()
                .map(|start| start.join().unwrap())
                .collect::<Vec<_>>()
        });
        let mut names = Vec::new();
        for (at, (server, url)) in servers.iter().zip(urls).enumerate() {
            names.push((server.endpoint(), format!("<client {at}>")));
            names.push((url.replace("http://", ""), format!("<peer {at}>")));
        }
        let mut pair = Self {
            client,
            servers,
            names,
        };
        // Wait until both have published their client URLs.
        let mut list = String::new();
        wait_until(|| {
            list = pair.output("member list").1;
            list.matches("name=m").count() == 2
        });
        for line in list.lines() {
            let (id, rest) = line.split_once(": name=m").unwrap();
            let name = format!("<member {}>", &rest[..1]);
            pair.names.push((id.to_owned(), name));
        }
        pair
    }

    /// Runs a command line against the first member.
    fn output(&self, line: &str) -> (i32, String, String) {
        let mut line = line.to_owned();
        for (value, name) in &self.names {
            line = line.replace(name, value);
        }
        let case = case(&format!(
            "! --endpoints={} {line}",
            self.servers[0].client_url()
        ));
        let args = case.args.iter().cloned().map(OsString::from_vec).collect();
        let (code, stdout, stderr) = run_unmasked(&self.client, args, &case);
        let masked = |bytes: &[u8]| {
            let text = String::from_utf8_lossy(bytes).into_owned();
            let names = self.names.iter();
            let text = names.fold(text, |text, (value, name)| text.replace(value, name));
            // Members are listed by ID, which depends on their addresses.
            let mut lines: Vec<&str> = text.lines().collect();
            lines.sort_unstable();
            lines.join("\n")
        };
        (code, masked(&stdout), masked(&stderr))
    }
}

mod long {
    use super::*;

    #[test]
    fn member_loss_and_removal_match_etcdctl() {
        let mut pairs = [Client::Ours, real_client()].map(Pair::start);
        let compare = |pairs: &[Pair; 2], line: &str| {
            let [ours, real] = [0, 1].map(|at| pairs[at].output(line));
            assert_eq!(ours, real, "{line}");
            ours
        };
        compare(&pairs, "set a 1");
        compare(&pairs, "get a");
        let (code, health, _) = compare(&pairs, "cluster-health");
        assert_eq!((code, health.matches("is healthy").count()), (0, 3));
        for pair in &mut pairs {
            pair.servers[1].kill();
            let is_alone = || {
                let page = harness::get(&pair.servers[0].endpoint(), "/health");
                page.is_ok_and(|(code, _)| code == 503)
            };
            wait_until(is_alone);
        }
        let (code, health, _) = compare(&pairs, "cluster-health");
        assert_eq!(code, 5, "{health}");
        assert!(health.contains("are all unreachable"), "{health}");
        compare(&pairs, "--no-sync get a");
        compare(&pairs, "--no-sync --total-timeout 300ms get -q a");
        compare(&pairs, "--no-sync --timeout 300ms set a 1");
        compare(&pairs, "--no-sync --timeout 300ms mk a 1");
        for pair in &mut pairs {
            pair.servers[1].restart().unwrap();
            // The leader rejects a removal until its peer has been connected long enough.
            let mut removed = (1, String::new(), String::new());
            let is_done = || {
                removed = pair.output("member remove <member 1>");
                removed.0 == 0
            };
            assert!(eventually(DEADLINE, is_done), "{removed:?}");
            assert_eq!(removed.1, "Removed member <member 1> from cluster");
        }
        compare(&pairs, "member remove <member 1>");
        compare(&pairs, "member list");
        compare(&pairs, "member update <member 0> http://127.0.0.1:1");
        compare(&pairs, "member list");
    }
}
