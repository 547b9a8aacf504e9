//! The requests of the client pods, made by threads of the test in the pods' network namespaces.
//!
//! Each round resolves a Service's name, gets a page from it and connects to the `kubernetes` Service, all on new
//! sockets. A failure of the first two is the test's, unless the client's own machine has the fault. The third is
//! expected to fail for a moment after a fault.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use harness::{DEADLINE, eventually, uninterrupted};
use parking_lot::Mutex;
use reconcile::call::{self, Propagation};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde_json::json;

use super::api::Api;
use super::cluster::SERVERS;
use super::pods::Workloads;

const DNS: (Ipv4Addr, u16) = (Ipv4Addr::new(10, 96, 0, 10), 53);
const KUBERNETES: (Ipv4Addr, u16) = (Ipv4Addr::new(10, 96, 0, 1), 443);
/// The pause between rounds, and the shorter one while the test waits for a streak.
const INTERVAL: Duration = Duration::from_millis(250);
const FAST_INTERVAL: Duration = Duration::from_millis(20);
/// This many flawless rounds in a row show that no connection goes to a failed server. If a third of them did, the
/// chance would be 1 in 3,000.
const STREAK: u32 = 20;
/// The timeout of a request that may have gone to a failed server.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout of any other request in the long form.
const LONG_FORM_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct State {
    /// Whether its machine has the fault, or has not recovered from it.
    is_exempt: bool,
    /// How many more flawless rounds the test waits for.
    missing: u32,
    last_error: String,
    requests: usize,
    failures: Vec<String>,
}

pub(super) struct Traffic {
    clients: Vec<Arc<Mutex<State>>>,
    threads: Vec<JoinHandle<()>>,
    stop: Arc<AtomicBool>,
}

impl Traffic {
    /// Returns when the requests of all clients succeed.
    pub(super) fn start(workloads: &Workloads, is_long: bool) -> Self {
        let mut traffic = Self {
            clients: Vec::new(),
            threads: Vec::new(),
            stop: Arc::default(),
        };
        for (index, (name, process)) in workloads.clients.iter().enumerate() {
            // A server's rules are stale for a moment after its fault, and the short form's rollouts do not drain.
            let services = match is_long && index >= SERVERS {
                true => &["stable", "rolling"][..],
                false => &["stable"],
            };
            let client = Client {
                name: name.clone(),
                services,
                timeout: if is_long { LONG_FORM_TIMEOUT } else { DEADLINE },
                state: Arc::default(),
            };
            client.state.lock().is_exempt = true;
            traffic.clients.push(client.state.clone());
            let (namespace, stop) = (
                File::open(process.join("ns/net")).unwrap(),
                traffic.stop.clone(),
            );
            traffic.threads.push(std::thread::spawn(move || {
                move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
                    .unwrap();
                client.run(&stop);
            }));
        }
        traffic.await_steady(None);
        (0..traffic.clients.len()).for_each(|index| traffic.end_exemption(index));
        traffic
    }

    /// Checks that an endpoint of the `kubernetes` Service that accepts connections and never responds gets none,
    /// without the help of an expiring lease.
    pub(super) fn check_probes(&self, api: &Api) {
        const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
        let silent = TcpListener::bind("10.99.0.254:6443").unwrap();
        silent.set_nonblocking(true).unwrap();
        let slice = json!({
            "metadata": {"name": "silent", "labels": {"kubernetes.io/service-name": "kubernetes"}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": ["10.99.0.254"]}],
            "ports": [{"name": "https", "port": 6443}],
        });
        api.create(SLICES, &slice);
        let (mut held, mut machines) = (Vec::new(), std::collections::BTreeSet::new());
        let is_known_to_all = eventually(DEADLINE, || {
            while let Ok((stream, peer)) = silent.accept() {
                held.push(stream);
                machines.insert(peer.ip());
            }
            machines.len() == self.clients.len()
        });
        assert!(is_known_to_all, "only {machines:?} have connected");
        self.await_steady(None);
        let (path, options) = (
            format!("{SLICES}/silent"),
            call::delete_options(Propagation::Background, "", ""),
        );
        api.retry(0, async |client| {
            match call::delete(client, &path, &options).await {
                Err(error) if error.is_not_found() => Ok(()),
                deleted => deleted.map(drop),
            }
        });
    }

    pub(super) fn exempt(&self, machine: usize) {
        self.clients[machine].lock().is_exempt = true;
    }

    pub(super) fn end_exemption(&self, machine: usize) {
        self.clients[machine].lock().is_exempt = false;
    }

    /// Waits until all clients but `offline` have had a streak of flawless rounds.
    pub(super) fn await_steady(&self, offline: Option<usize>) {
        for (index, client) in self.clients.iter().enumerate() {
            let mut state = client.lock();
            state.missing = if Some(index) == offline { 0 } else { STREAK };
        }
        for client in &self.clients {
            let is_steady = eventually(DEADLINE, || client.lock().missing == 0);
            assert!(is_steady, "{}", client.lock().last_error);
        }
    }

    /// Stops, and returns the number of requests that had to succeed, and those that have not.
    pub(super) fn finish(self) -> (usize, Vec<String>) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().unwrap();
        }
        let (mut requests, mut failures) = (0, Vec::new());
        for client in self.clients {
            let mut state = client.lock();
            requests += state.requests;
            failures.append(&mut state.failures);
        }
        (requests, failures)
    }
}

struct Client {
    name: String,
    services: &'static [&'static str],
    timeout: Duration,
    state: Arc<Mutex<State>>,
}

impl Client {
    fn run(&self, stop: &AtomicBool) {
        for service in self.services.iter().cycle() {
            if stop.load(Ordering::Relaxed) {
                return;
            }
            let (was_exempt, checks_api) = {
                let state = self.state.lock();
                (state.is_exempt, state.missing > 0)
            };
            let mut flaw = None;
            let served = self.request(service, &mut flaw);
            if checks_api && let Err(error) = reach_api_server() {
                flaw = Some(format!("the kubernetes Service: {error}"));
            }
            let mut state = self.state.lock();
            let counts = !was_exempt && !state.is_exempt;
            state.requests += usize::from(counts);
            if let Err(error) = served {
                let text = format!(
                    "{} {service} from {}: {error}",
                    jiff::Timestamp::now(),
                    self.name
                );
                if counts {
                    println!("{text}");
                    state.failures.push(text.clone());
                }
                flaw = Some(text);
            }
            match flaw {
                Some(flaw) if state.missing > 0 => {
                    (state.missing, state.last_error) = (STREAK, format!("{}: {flaw}", self.name));
                }
                _ => state.missing = state.missing.saturating_sub(1),
            }
            let pause = if state.missing > 0 {
                FAST_INTERVAL
            } else {
                INTERVAL
            };
            drop(state);
            std::thread::sleep(pause);
        }
    }

    /// Resolves and gets a Service's page. As in any resolver, a query without a response is repeated, which is a
    /// `flaw`.
    fn request(&self, service: &str, flaw: &mut Option<String>) -> io::Result<()> {
        let began = Instant::now();
        let is_over = || began.elapsed() >= self.timeout || self.state.lock().is_exempt;
        let address = loop {
            match resolve(service) {
                Ok(Some(address)) => break address,
                Ok(None) => return Err(io::Error::other("DNS has no address")),
                Err(error) if is_over() => return Err(io::Error::other(format!("DNS: {error}"))),
                Err(error) => *flaw = Some(format!("DNS: {error}")),
            }
            std::thread::sleep(FAST_INTERVAL);
        };
        let timeout = match self.state.lock().is_exempt {
            true => SHORT_TIMEOUT,
            false => self.timeout,
        };
        let response = exchange((address, 80).into(), timeout, b"GET / HTTP/1.0\r\n\r\n")?;
        match response.ends_with(b"\r\n\r\nok\n") {
            true => Ok(()),
            false => Err(io::Error::other(String::from_utf8_lossy(&response))),
        }
    }
}

/// A running API server closes a connection that ends before the TLS handshake; a paused one does not.
fn reach_api_server() -> io::Result<()> {
    let mut stream = TcpStream::connect_timeout(&KUBERNETES.into(), SHORT_TIMEOUT)?;
    stream.set_read_timeout(Some(SHORT_TIMEOUT))?;
    stream.shutdown(std::net::Shutdown::Write)?;
    stream.read_to_end(&mut Vec::new()).map(drop)
}

fn exchange(target: SocketAddr, timeout: Duration, request: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect_timeout(&target, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.write_all(request)?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    Ok(response)
}

/// One query for the A record of a Service.
fn resolve(service: &str) -> io::Result<Option<Ipv4Addr>> {
    // The header: an ID, recursion desired, one question.
    let mut query = vec![0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in [service, "default", "svc", "cluster", "local", ""] {
        query.push(label.len().try_into().unwrap());
        query.extend(label.as_bytes());
    }
    // Type A, class IN.
    query.extend([0, 1, 0, 1]);
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.set_read_timeout(Some(SHORT_TIMEOUT))?;
    socket.connect(DNS)?;
    socket.send(&query)?;
    let mut response = [0; 512];
    let length = uninterrupted(|| socket.recv(&mut response))?;
    // With one answer and no other records, the address ends the message.
    let has_one_answer = response[6..12] == [0, 1, 0, 0, 0, 0];
    let address = response[..length].last_chunk::<4>().copied();
    Ok(address.filter(|_| has_one_answer).map(Ipv4Addr::from))
}
