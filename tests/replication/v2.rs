//! The etcd v2 API on a cluster: its keys are replicated and durable.

use std::path::Path;
use std::process::Command;

use harness::{Cluster, ClusterOptions, DEADLINE, eventually, peers, wait_until};

use crate::SERIAL;
use crate::command::etcdctl;
use crate::member::{Member, cluster, restore, url};
use crate::secure::certificates;

/// All keys, as one member shows them.
fn keys(endpoint: &str) -> String {
    let path = "/v2/keys?recursive=true&sorted=true";
    harness::get(endpoint, path).map_or_else(|error| error.to_string(), |(_, body)| body)
}

/// Runs the distribution's `etcdctl` with the v2 API.
fn etcdctl_v2(endpoints: &[String], arguments: &[&str]) -> (bool, String) {
    let endpoints: Vec<String> = endpoints.iter().map(|e| format!("http://{e}")).collect();
    let mut command = Command::new(peers::etcdctl_of_api_2().unwrap());
    command
        .env_clear()
        .env("ETCDCTL_API", "2")
        .args(["--endpoints", &endpoints.join(",")])
        .args(["--timeout=30s", "--total-timeout=30s"])
        .args(arguments);
    let output = harness::output(&mut command, DEADLINE).unwrap();
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    (output.status.success(), text)
}

/// Checks that a backup includes the v2 keys.
fn restored(endpoint: &str, keys_before: &str) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup.db").display().to_string();
    let (success, printed) = etcdctl(&["--endpoints", endpoint, "snapshot", "save", &file]);
    assert!(success, "{printed}");
    let peer = url();
    let alone = cluster(&["m"], std::slice::from_ref(&peer));
    let what = ["snapshot", "restore", file.as_str()];
    let (success, printed) = restore(dir.path(), "m", &alone, &peer, &what);
    assert!(success, "{printed}");
    let member = Member::start(dir.path(), "m", &peer, &["--enable-v2"]);
    assert!(
        member.await_log("ready to serve client requests"),
        "{}",
        member.log()
    );
    let client = member.client.trim_start_matches("http://");
    assert_eq!(keys(client), keys_before);
    // etcd's own tool reads such a backup as any other.
    let etcdutl = peers::etcdutl().unwrap();
    let (success, printed) = crate::command::capture(&etcdutl, &["snapshot", "status", &file]);
    assert!(success && Path::new(&file).exists(), "{printed}");
}

/// Adds `root`, and `client` without a role.
fn enable_v3_authentication(flags: &str) {
    for command in [
        "user add root:secret",
        "user add client:secret",
        "auth enable",
    ] {
        let (success, printed) =
            etcdctl(&Vec::from_iter(flags.split(' ').chain(command.split(' '))));
        assert!(success, "{command}: {printed}");
    }
}

mod long {
    use super::*;

    #[test]
    fn all_members_have_the_v2_keys() {
        let _serial = SERIAL.blocking_lock();
        let etcd = harness::binary("etcd").unwrap();
        let flags = [
            "--enable-v2",
            "--snapshot-count=20",
            "--snapshot-catchup-entries=5",
        ];
        let mut trio = Cluster::start(ClusterOptions::new(&etcd, 3).flags(flags)).unwrap();
        let endpoints: Vec<String> = (0..3).map(|member| trio.endpoint(member)).collect();
        let at = |member: usize| &endpoints[member..=member];
        let done = |member: usize, arguments: &[&str]| {
            let (success, printed) = etcdctl_v2(at(member), arguments);
            assert!(success, "{arguments:?}: {printed}");
            printed
        };
        let agree = || {
            let shown: Vec<String> = endpoints.iter().map(|endpoint| keys(endpoint)).collect();
            shown
                .iter()
                .all(|one| *one == shown[0] && one.contains("/a"))
        };
        assert_eq!(done(0, &["set", "/a/b", "1"]), "1\n");
        assert_eq!(done(1, &["get", "--quorum", "/a/b"]), "1\n");
        done(2, &["mk", "/short", "x", "--ttl", "1"]);
        let is_gone = || {
            endpoints
                .iter()
                .all(|endpoint| !keys(endpoint).contains("short"))
        };
        wait_until(|| is_gone() && agree());
        // A member that is down long enough to need a Raft snapshot.
        trio.kill(2);
        for number in 0..60 {
            // The killed member may have been the leader.
            let set = || etcdctl_v2(at(number % 2), &["set", &format!("/a/{number}"), "v"]);
            assert!(eventually(DEADLINE, || set().0), "{}", set().1);
        }
        trio.launch(&[2]).unwrap();
        assert!(eventually(DEADLINE, agree), "{}", keys(&endpoints[2]));
        assert!(done(0, &["cluster-health"]).contains("cluster is healthy"));
        let leader = |endpoint: &String| {
            let (status, body) = harness::get(endpoint, "/v2/stats/leader").unwrap();
            (status == 200).then_some(body)
        };
        let stats = endpoints.iter().find_map(leader).unwrap();
        assert_eq!(stats.matches("standardDeviation").count(), 2, "{stats}");
        // Kill all members at once.
        let before = keys(&endpoints[0]);
        for member in 0..3 {
            trio.kill(member);
        }
        trio.launch(&[0, 1, 2]).unwrap();
        wait_until(|| agree() && keys(&endpoints[0]) == before);
        restored(&endpoints[0], &before);
    }

    #[test]
    fn a_running_members_data_can_be_backed_up() {
        let _serial = SERIAL.blocking_lock();
        let dir = tempfile::tempdir().unwrap();
        let etcd = harness::binary("etcd").unwrap();
        let server = harness::Server::start(&etcd, &["--enable-v2"]).unwrap();
        let endpoint = server.endpoint();
        let put = ["--endpoints", &endpoint, "put", "third", "3"];
        assert!(etcdctl(&put).0);
        let set = etcdctl_v2(std::slice::from_ref(&endpoint), &["set", "/a", "2"]);
        assert_eq!(set, (true, "2\n".to_owned()));
        let data = server.data_dir().display().to_string();
        for (name, with_v3, v3_value) in [
            ("plain", None, ""),
            ("whole", Some("--with-v3"), "third\n3\n"),
        ] {
            let copy = dir.path().join(name).display().to_string();
            let mut backup = vec!["backup", "--data-dir", &data, "--backup-dir", &copy];
            backup.extend(with_v3);
            let mut command = Command::new(harness::binary("etcdctl").unwrap());
            command.env_clear().env("ETCDCTL_API", "2").args(&backup);
            let output = harness::output(&mut command, DEADLINE).unwrap();
            assert!(output.status.success(), "{output:?}");
            // An existing backup is not overwritten.
            let again = harness::output(&mut command, DEADLINE).unwrap();
            assert_eq!(again.status.code(), Some(1));
            let flags = ["--force-new-cluster", "--enable-v2"];
            let member = Member::start(dir.path(), name, &url(), &flags);
            assert!(
                member.await_log("ready to serve client requests"),
                "{}",
                member.log()
            );
            let client = member.client.trim_start_matches("http://");
            assert!(
                keys(client).contains(r#""key":"/a","value":"2""#),
                "{}",
                keys(client)
            );
            let got = etcdctl(&["--endpoints", client, "get", "third"]);
            assert_eq!(got, (true, v3_value.to_owned()));
        }
    }

    #[test]
    fn v3_authentication_guards_the_v2_api() {
        let _serial = SERIAL.blocking_lock();
        let etcd = harness::binary("etcd").unwrap();
        let server = harness::Server::start(&etcd, &["--enable-v2", "--bcrypt-cost=4"]).unwrap();
        let endpoints = [server.endpoint()];
        enable_v3_authentication(&format!("--endpoints={}", endpoints[0]));
        let run = |user: &str, line: &str| {
            let arguments = ["--no-sync", "--username", user].into_iter();
            etcdctl_v2(
                &endpoints,
                &Vec::from_iter(arguments.chain(line.split(' '))),
            )
        };
        let done = |user: &str, line: &str| {
            let (success, printed) = run(user, line);
            assert!(success, "{user}: {line}: {printed}");
            printed
        };
        let members = done("root:secret", "member list");
        let (id, _) = members.split_once(':').unwrap();
        let update = format!("member update {id} http://127.0.0.1:1");
        let set_up = ["set k v", "get k", "user add root:second", "auth enable"];
        for line in [update.as_str()].into_iter().chain(set_up) {
            for user in ["", "client:secret", "root:wrong"] {
                assert!(!run(user, line).0, "{user}: {line}");
            }
            for path in ["keys/k", "members", "stats/self", "auth/users"] {
                let (status, body) = harness::get(&endpoints[0], &format!("/v2/{path}")).unwrap();
                assert!(status == 401 && body.contains("auth enable"), "{body}");
            }
            done("root:secret", line);
        }
        // From here on v2's own users and its role `guest` decide, but not about the members.
        assert_eq!(done("", "get k"), "v\n");
        done("root:second", "user list");
        let (success, printed) = run("root:second", &update);
        assert!(!success && printed.contains("401"), "{printed}");
        done("root:secret", &update);
    }

    #[test]
    fn a_certificate_needs_the_root_role_of_v3_in_the_v2_api() {
        let _serial = SERIAL.blocking_lock();
        let dir = tempfile::tempdir().unwrap();
        certificates(dir.path());
        let at = dir.path().display();
        let client = format!("https://127.0.0.1:{}", harness::free_port().unwrap());
        let flags = format!(
            "--enable-v2 --bcrypt-cost=4 --listen-client-urls={client} --advertise-client-urls={client} \
         --client-cert-auth --cert-file={at}/server.pem --key-file={at}/server-key.pem --trusted-ca-file={at}/ca.pem"
        );
        let member = Member::start(dir.path(), "m", &url(), &Vec::from_iter(flags.split(' ')));
        assert!(member.await_log("ready to serve"), "{}", member.log());
        let v3 = format!(
            "--endpoints={client} --cacert={at}/ca.pem --cert={at}/client.pem --key={at}/client-key.pem"
        );
        enable_v3_authentication(&v3);
        let v2 = |line: &str| {
            let line = format!(
                "--no-sync --endpoints={client} --ca-file={at}/ca.pem --cert-file={at}/client.pem \
             --key-file={at}/client-key.pem {line}"
            );
            etcdctl_v2(&[], &Vec::from_iter(line.split(' ')))
        };
        for line in ["set k v", "member add other http://127.0.0.1:1"] {
            let (success, printed) = v2(line);
            assert!(!success, "{line}: {printed}");
        }
        let grant = format!("{v3} --user=root:secret user grant-role client root");
        assert!(etcdctl(&Vec::from_iter(grant.split(' '))).0);
        assert_eq!(v2("set k v"), (true, "v\n".to_owned()));
    }

    #[test]
    fn a_key_as_deep_as_allowed_is_listed_and_a_value_beyond_the_limit_is_refused() {
        let flags = ["--enable-v2", "--max-request-bytes=10000"];
        let server = harness::Server::start(harness::binary("etcd").unwrap(), &flags).unwrap();
        let run = |arguments: &[&str]| {
            let mut command = Command::new(harness::binary("etcdctl").unwrap());
            command
                .env("ETCDCTL_API", "2")
                .env("ETCDCTL_ENDPOINTS", format!("http://{}", server.endpoint()));
            command
                .args(["--timeout=30s", "--total-timeout=30s"])
                .args(arguments);
            harness::machines::result(harness::output(&mut command, DEADLINE).unwrap())
        };
        let key = "/a".repeat(511);
        run(&["set", &key, "1"]).unwrap();
        assert_eq!(
            run(&["ls", "--recursive", "/"]).unwrap().lines().last(),
            Some(&*key)
        );
        let error = run(&["set", "/b", &"x".repeat(20_000)]).unwrap_err();
        assert!(error.contains("larger than --max-request-bytes"), "{error}");
    }
}
