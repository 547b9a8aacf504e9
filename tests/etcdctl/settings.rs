//! `ETCDCTL_API` and forms of endpoints, where our etcdctl has both APIs to consider.

use harness::Server;

use crate::process::Etcdctl;

fn server(flags: &[&str]) -> Server {
    Server::start(harness::binary("etcd").unwrap(), flags).unwrap()
}

#[test]
fn only_an_unknown_api_version_is_warned_of() {
    let server = server(&["--enable-v2"]);
    let stderr = |version, command| {
        let arguments = ["--endpoints", &server.client_url(), command, "k", "v"];
        let mut etcdctl = Etcdctl::start(&[("ETCDCTL_API", version)], &arguments);
        etcdctl.succeeds();
        etcdctl.stderr()
    };
    assert_eq!(stderr("2", "set"), "");
    assert_eq!(stderr("3", "put"), "");
    assert_eq!(stderr("", "put"), "");
    let warning = stderr("v3", "put");
    assert!(warning.contains("must be 2 or 3"), "{warning}");
}

#[test]
fn a_member_without_the_v2_api_gets_the_remedy_named() {
    let server = server(&[]);
    let url = server.client_url();
    for command in [
        "get k",
        "set k v",
        "member list",
        "user list",
        "cluster-health",
    ] {
        let arguments = ["--endpoints", &url].into_iter().chain(command.split(' '));
        let mut etcdctl = Etcdctl::start(&[("ETCDCTL_API", "2")], &arguments.collect::<Vec<_>>());
        assert_ne!(etcdctl.exit_code(), 0);
        let stderr = etcdctl.stderr();
        assert!(stderr.contains("--enable-v2"), "{command}: {stderr}");
    }
}

#[test]
fn an_endpoint_without_a_host_is_this_machine() {
    let server = server(&["--enable-v2"]);
    let port = server.endpoint().replace("127.0.0.1", "");
    for (prefix, endpoint) in [("a", port.clone()), ("b", format!("http://{port}"))] {
        let start = |version, arguments: &[&str]| {
            let arguments = [&["--endpoints", &endpoint], arguments].concat();
            Etcdctl::start(&[("ETCDCTL_API", version)], &arguments)
        };
        assert_eq!(
            start("2", &["--no-sync", "set", "k", "v"]).succeeds(),
            "v\n"
        );
        assert_eq!(start("3", &["put", "k", "v"]).succeeds(), "OK\n");
        let copies = start("3", &["watch", prefix, "--rev=1"]);
        let mirror = [
            "make-mirror",
            &endpoint,
            "--prefix=k",
            "--dest-prefix",
            prefix,
        ];
        let _mirror = start("3", &mirror);
        copies.awaits(|events| events.starts_with("PUT"));
    }
}
