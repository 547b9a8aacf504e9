//! DNS and the gateway, which are processes of their own.

use std::fs::{self, File};
use std::net::UdpSocket;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use harness::{DEADLINE, Signal, netns, wait_until};
use rustix::process::{Pid, kill_process};

use super::*;

const NAMES: [&str; 2] = ["pintle-dns", "pintle-gateway"];

/// A server with an Ingress for `shop.example`.
fn shop(network: &Network) -> Machine {
    let server = server(network);
    wait_until(|| processes(NAMES[0]).len() == 1);
    assert!(processes(NAMES[1]).is_empty(), "an unused gateway runs");
    apply(
        &server,
        &[pod("web", "server", WEB_SERVER), service("web", 80)],
    );
    server.kubectl("create ingress web --rule=shop.example/*=web:80");
    await_response((server.address, 80).into(), "shop.example", "/", "web");
    server
}

/// The live processes of a name. The test has a PID namespace of its own.
fn processes(name: &str) -> Vec<i32> {
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let is_meant =
        |pid: &i32| status(*pid, "Name") == name && !status(*pid, "State").starts_with('Z');
    pids.filter(is_meant).collect()
}

fn status(pid: i32, field: &str) -> String {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    value.unwrap_or_default().trim().to_owned()
}

/// Waits until each daemon has one process, and none of `before`.
#[track_caller]
fn await_successors(before: &[Vec<i32>; 2]) {
    let is_new = |(now, before): (&Vec<i32>, &Vec<i32>)| now.len() == 1 && now != before;
    let is_met = eventually(DEADLINE, || {
        NAMES.map(processes).iter().zip(before).all(is_new)
    });
    assert!(is_met, "{before:?} became {:?}", NAMES.map(processes));
}

/// Sends one query from a new socket, without a retry, and expects an address of the Service.
fn look_up(service: &str) -> Result<(), String> {
    let mut query = vec![0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in [service, "default", "svc", "cluster", "local", ""] {
        query.push(label.len() as u8);
        query.extend(label.bytes());
    }
    query.extend([0, 1, 0, 1]);
    let (socket, mut response) = (UdpSocket::bind("0.0.0.0:0").unwrap(), [0; 512]);
    socket.set_read_timeout(Some(DEADLINE / 4)).unwrap();
    let sent = socket
        .connect("10.96.0.10:53")
        .and_then(|()| socket.send(&query));
    sent.and_then(|_| socket.recv(&mut response))
        .map_err(|error| error.to_string())?;
    // The response code, and the number of answers.
    match (response[3] & 0xf, response[7]) {
        (0, 1) => Ok(()),
        other => Err(format!("{other:?}")),
    }
}

/// Sends a request on a connection that is kept until a response says to close it.
fn fetch_again(address: SocketAddr, kept: &mut Option<TcpStream>) -> std::io::Result<()> {
    let mut stream = kept
        .take()
        .map_or_else(|| TcpStream::connect(address), Ok)?;
    stream.set_read_timeout(Some(DEADLINE / 4))?;
    stream.write_all(b"GET / HTTP/1.1\r\nHost: shop.example\r\n\r\n")?;
    let (mut response, mut byte) = (String::new(), [0]);
    while !response.ends_with("\r\n\r\nweb\n") {
        stream.read_exact(&mut byte)?;
        response.push(byte[0].into());
    }
    *kept = Some(stream).filter(|_| !response.contains("connection: close"));
    Ok(())
}

/// Moves this thread to a machine's network.
fn enter(namespace: &str) {
    let namespace = File::open(Path::new("/run/netns").join(namespace)).unwrap();
    rustix::thread::move_into_link_name_space(namespace.as_fd(), None).unwrap();
}

/// The same program as another file, without the cost of a copy.
fn other_binary(program: &Path) -> PathBuf {
    let directory = program.parent().unwrap().display();
    netns::script(&format!(
        "cd /run/pintle; mkdir empty upgrade; mount -t overlay -o 'lowerdir={directory}:empty' none upgrade"
    ))
    .unwrap();
    Path::new("/run/pintle/upgrade").join(program.file_name().unwrap())
}

/// Ends the clients of a test that has failed, too.
struct Done<'a>(&'a AtomicBool);

impl Drop for Done<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

mod long {
    use super::*;

    #[test]
    fn ten_restarts_and_a_replaced_binary_lose_no_request_and_no_lookup() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = shop(&network);
        let (http, namespace) = (
            SocketAddr::from((server.address, 80)),
            server.namespace.clone(),
        );
        let (is_done, counts) = (AtomicBool::new(false), [0; 3].map(AtomicUsize::new));
        let repeat = |count: &AtomicUsize, attempt: &mut dyn FnMut() -> Result<(), String>| {
            let mut failures = Vec::new();
            while !is_done.load(Relaxed) {
                failures.extend(attempt().err());
                count.fetch_add(1, Relaxed);
                std::thread::sleep(Duration::from_millis(10));
            }
            failures
        };
        let await_traffic = || {
            for count in &counts {
                let before = count.load(Relaxed);
                wait_until(|| count.load(Relaxed) > before + 5);
            }
        };
        // Both daemons follow the server that runs.
        let await_change = |server: &Machine, name: &str| {
            let ingress = json!({
                "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": name},
                "spec": {"rules": [{"host": name, "http": {"paths": [{
                    "path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}},
                }]}}]},
            });
            apply(server, &[ingress, service(name, 80)]);
            await_response(http, name, "/", "web");
            let is_known = || {
                enter(&namespace);
                eventually(DEADLINE, || look_up(name).is_ok())
            };
            assert!(std::thread::scope(|scope| scope
                .spawn(is_known)
                .join()
                .unwrap()));
        };
        await_change(&server, "first");
        let failures = std::thread::scope(|scope| {
            let done = Done(&is_done);
            let requests = scope.spawn(|| {
                repeat(&counts[0], &mut || match fetch(http, "shop.example", "/") {
                    Ok(response) if response.ends_with("web\n") => Ok(()),
                    other => Err(format!("{other:?}")),
                })
            });
            let lookups = scope.spawn(|| {
                enter(&namespace);
                repeat(&counts[1], &mut || look_up("web"))
            });
            let reused = scope.spawn(|| {
                let mut connection = None;
                repeat(&counts[2], &mut || {
                    fetch_again(http, &mut connection).map_err(|error| error.to_string())
                })
            });
            let first = NAMES.map(processes);
            for restart in 0..10 {
                match restart % 2 {
                    0 => server.stop(),
                    _ => server.kill(),
                }
                await_traffic();
                server.start(&["up"]);
                await_change(&server, &format!("restart-{restart}"));
            }
            assert_eq!(NAMES.map(processes), first, "they were not adopted");

            server.stop();
            server.program = other_binary(&server.program);
            server.start(&["up"]);
            await_change(&server, "upgraded");
            await_successors(&first);
            await_traffic();
            drop(done);
            [requests, lookups, reused].map(|client| client.join().unwrap())
        });
        assert!(
            failures.iter().all(Vec::is_empty),
            "{failures:?} of {counts:?}"
        );

        let crashed = NAMES.map(processes);
        for pid in crashed.concat() {
            kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
        }
        await_successors(&crashed);
        await_change(&server, "crashed");
        assert!(server.log().contains("failed to run the daemon"));

        server.kill();
        server.pintle(&["down"]);
        assert_eq!(NAMES.map(processes), [[0; 0]; 2]);
    }

    #[test]
    fn the_daemons_have_no_rights_and_log_through_the_server() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = shop(&network);
        for (name, user) in NAMES.into_iter().zip(["65520", "65521"]) {
            let pid = processes(name)[0];
            let entry = |name: &str| PathBuf::from(format!("/proc/{pid}/{name}"));
            let list = |name| Vec::from_iter(fs::read_dir(entry(name)).unwrap().flatten());
            for thread in list("task") {
                let thread = thread.file_name().to_str().unwrap().parse().unwrap();
                for field in ["Uid", "Gid"] {
                    assert_eq!(status(thread, field), [user; 4].join("\t"), "{name}");
                }
                for field in ["CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb"] {
                    assert_eq!(status(thread, field), "0".repeat(16), "{name} {field}");
                }
                let others = ["Groups", "NoNewPrivs", "Seccomp"].map(|it| status(thread, it));
                assert_eq!(others, ["", "1", "2"], "{name}");
            }
            assert!(list("root").is_empty() && list("cwd").is_empty(), "{name}");
            for descriptor in list("fd") {
                let target = fs::read_link(descriptor.path()).unwrap_or_default();
                let is_file = target.is_absolute() && target != Path::new("/dev/null");
                assert!(
                    !is_file || target.ends_with(format!("{}.stderr", &name[7..])),
                    "{name} has {target:?}"
                );
            }
            let environment = fs::read_to_string(entry("environ")).unwrap();
            assert!(
                !environment.contains("KUBECONFIG") && !environment.contains("HOME="),
                "{environment}"
            );
            let cgroups = fs::read_to_string(entry("cgroup")).unwrap();
            let unified = cgroups
                .lines()
                .find_map(|line| Some((line.strip_prefix("0::")?, "", "max")));
            let legacy = cgroups.lines().find_map(|line| {
                Some((line.split_once(":memory:")?.1, "memory", "limit_in_bytes"))
            });
            let (cgroup, hierarchy, file) = legacy.or(unified).unwrap();
            let limit =
                fs::read_to_string(format!("/sys/fs/cgroup/{hierarchy}{cgroup}/memory.{file}"));
            let limit: u64 = limit.unwrap().trim().parse().unwrap();
            assert!(
                cgroup.contains("/daemons/") && limit <= 4 << 30,
                "{cgroup}: {limit}"
            );
        }

        // Another log level takes other processes.
        let (first, http) = (NAMES.map(processes), (server.address, 80).into());
        server.stop();
        server.start(&["up", "--log-level=debug"]);
        await_successors(&first);
        server.stop();
        let mut client = TcpStream::connect::<SocketAddr>(http).unwrap();
        client.write_all(b"\x01 not HTTP\r\n\r\n").unwrap();
        _ = client.read_to_end(&mut Vec::new());
        server.start(&["up", "--log-level=debug", "--disable=ingress"]);
        let line = "DEBUG gateway::proxy: failed to serve connection";
        wait_until(|| server.log().contains(line));
        wait_until(|| processes(NAMES[1]).is_empty());
        assert!(fetch(http, "shop.example", "/").is_err());
    }

    #[test]
    fn a_port_keeps_its_owner_while_nothing_runs() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = shop(&network);
        let mut balancers = [service("other", 80), service("tunnel", 4789)];
        for balancer in &mut balancers {
            balancer["spec"]["type"] = "LoadBalancer".into();
        }
        balancers[1]["spec"]["ports"][0]["protocol"] = "UDP".into();
        apply(&server, &balancers);
        await_event(
            &server,
            "Port UDP/4789 is unavailable on node server: reserved for VXLAN",
        );
        await_event(
            &server,
            "Port TCP/80 is unavailable on node server: Address already in use by the built-in gateway",
        );
        let address = "get service other -o jsonpath={.status.loadBalancer.ingress[*].ip}";
        let reboot = |server: &mut Machine| {
            crate::power::cut(server).unwrap();
            server.start(&["up"]);
        };
        reboot(&mut server);
        await_response((server.address, 80).into(), "shop.example", "/", "web");
        assert_eq!(server.kubectl(address), "");

        server.kubectl("delete ingress web");
        server.await_kubectl(address, &server.address.to_string());
        reboot(&mut server);
        server.kubectl("create ingress web --rule=shop.example/*=web:80");
        await_event(
            &server,
            "Address already in use by LoadBalancer Service default/other",
        );
    }
}
