//! Fuzzes the API server with mutated requests from concurrent clients. Each must be served or rejected, without a
//! crash, an authorization bypass or a memory leak.
//!
//! It runs for a few seconds, or for `PINTLE_FUZZ_SECONDS`; `PINTLE_FUZZ_SEED` chooses other
//! requests. What was done, and how much memory the server took, is printed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use harness::wait_until;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options};
use crate::wire::{Client, Reply, Wire};

mod bodies;
mod queries;
mod request;
mod resources;
mod verdict;

use request::Request;
use resources::Resources;
use verdict::Verdict;

/// The default duration.
const DEFAULT_DURATION: Duration = Duration::from_secs(6);
/// Concurrent clients.
const CLIENTS: u64 = 3;
/// Requests between cleanups, which keep stored objects from counting as memory growth.
const CLEANUP_EVERY: u64 = 2000;
/// The allowed RSS growth after the warm-up, in bytes. It includes deleted objects in the store's history and the watch
/// cache's event buffer.
const GROWTH_MAX: u64 = 192 * 1024 * 1024;

/// One client's results.
#[derive(Default)]
struct Results {
    /// Response counts by status code; 0 for connections closed without a response.
    codes: BTreeMap<u16, u64>,
    /// Invalid responses.
    invalid: Vec<String>,
}

/// Checks that the server still works.
fn assert_healthy(admin: &Client) {
    admin.make(
        "/api/v1/namespaces",
        &json!({"metadata": {"name": "after"}}),
    );
    let path = "/api/v1/namespaces/after/configmaps";
    for number in 0..50 {
        let object = json!({"metadata": {"name": format!("n{number:02}"), "labels": {"even": (number % 2 == 0).to_string()}}, "data": {"n": number.to_string()}});
        admin.make(path, &object);
    }
    let names = |reply: &Reply| -> Vec<String> {
        let list = reply.value();
        let items = list["items"].as_array().unwrap().iter();
        items
            .map(|item| item["metadata"]["name"].as_str().unwrap().to_owned())
            .collect()
    };
    let list = admin.get(path);
    assert_eq!(names(&list).len(), 50);
    let even = admin.get(&format!("{path}?labelSelector=even%3Dtrue"));
    assert_eq!(names(&even).len(), 25);
    let (mut pages, mut next) = (Vec::new(), String::new());
    loop {
        let page = admin.get(&format!("{path}?limit=7&continue={next}"));
        pages.extend(names(&page));
        let value = page.value();
        next = value["metadata"]["continue"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        if next.is_empty() {
            break;
        }
    }
    assert_eq!(pages, names(&list));
    let one = format!("{path}/n07");
    let patched = admin.json("PATCH", &one, &json!({"data": {"n": "x"}}));
    assert_eq!(patched.value()["data"]["n"], "x");
    let deleted = admin.send("DELETE", path, &[], b"");
    assert_eq!(deleted.code, 200, "{}", deleted.text());
    assert_eq!(names(&admin.get(path)), [""; 0]);
}

/// A client that sends one request after the other.
struct Worker<'a> {
    /// The admin and the anonymous client.
    clients: [Client; 2],
    resources: &'a Resources,
    random: StdRng,
    /// One for each client.
    wires: [Option<Wire>; 2],
    /// Response bodies, reused as seeds for mutation.
    pool: Vec<Vec<u8>>,
    /// Continue tokens of lists.
    tokens: Vec<String>,
    seen: Results,
}

impl<'a> Worker<'a> {
    fn new(clients: [Client; 2], resources: &'a Resources, random: StdRng) -> Self {
        Self {
            clients,
            resources,
            random,
            wires: [None, None],
            pool: Vec::new(),
            tokens: Vec::new(),
            seen: Results::default(),
        }
    }

    fn until(mut self, end: Instant) -> Results {
        let mut count = 0;
        while Instant::now() < end && self.seen.invalid.len() < 50 {
            count += 1;
            if count % CLEANUP_EVERY == 0 {
                self.clean_up();
            }
            let request = Request::any(&mut self.random, self.resources, &self.pool, &self.tokens);
            self.send(&request);
        }
        self.clean_up();
        self.seen
    }

    fn send(&mut self, request: &Request) {
        let began = Instant::now();
        let outcome = self.exchange(request);
        let verdict = Verdict::of(request, &outcome, began.elapsed());
        let code = outcome.as_ref().map_or(0, |reply| reply.code);
        *self.seen.codes.entry(code).or_default() += 1;
        if let Verdict::Invalid(why) = verdict {
            self.seen.invalid.push(format!("{why}\n{request}"));
        }
        match outcome {
            Ok(reply) => self.keep(reply),
            Err(_) => self.wires = [None, None],
        }
    }

    fn exchange(&mut self, request: &Request) -> std::io::Result<Reply> {
        let client_index = usize::from(request.is_anonymous);
        if let Some(wire) = self.wires[client_index].take()
            && !request.is_raw
            && let Ok(reply) = self.exchange_on(wire, request)
        {
            return Ok(reply);
        }
        // The server may have ended a connection between two requests.
        let wire = self.clients[client_index].connect()?;
        self.exchange_on(wire, request)
    }

    fn exchange_on(&mut self, mut wire: Wire, request: &Request) -> std::io::Result<Reply> {
        if request.is_raw {
            // The server may be waiting for more input.
            wire.wait_for(Duration::from_millis(200));
        }
        let client_index = usize::from(request.is_anonymous);
        wire.write(&request.bytes(&self.clients[client_index]))?;
        if request.is_watch() {
            // A watch never ends, so read only the head.
            return wire.head();
        }
        let reply = wire.reply(&request.method)?;
        if !request.is_raw && reply.header("connection") != "close" {
            self.wires[client_index] = Some(wire);
        }
        Ok(reply)
    }

    fn keep(&mut self, reply: Reply) {
        if !(200..300).contains(&reply.code) || reply.body.is_empty() || reply.body.len() > 20_000 {
            return;
        }
        if let Ok(value) = serde_json::from_slice::<Value>(&reply.body)
            && let Some(token) = value["metadata"]["continue"].as_str()
        {
            self.tokens.push(token.to_owned());
            if self.tokens.len() > 16 {
                self.tokens.remove(0);
            }
        }
        self.pool.push(reply.body);
        if self.pool.len() > 64 {
            let at = self.random.random_range(0..self.pool.len());
            self.pool.swap_remove(at);
        }
    }

    /// Deletes all created objects.
    fn clean_up(&mut self) {
        for resource in self.resources.all.iter().filter(|one| one.is_disposable()) {
            for path in resource.collections() {
                let request = Request::plain("DELETE", &path);
                self.send(&request);
            }
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn mutated_requests_break_nothing() {
        let from_env = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
        let duration =
            from_env("PINTLE_FUZZ_SECONDS").map_or(DEFAULT_DURATION, Duration::from_secs);
        let seed: u64 = from_env("PINTLE_FUZZ_SEED").unwrap_or(1);
        let mut cluster = Cluster::start_with(&Options {
            flags: vec!["--enable-admission-plugins=NodeRestriction".to_owned()],
            ..Options::default()
        });
        let admin = cluster.admin();
        for namespace in ["fuzz", "other"] {
            let path = "/api/v1/namespaces";
            admin.make(path, &json!({"metadata": {"name": namespace}}));
            let accounts = format!("{path}/{namespace}/serviceaccounts");
            admin.make(&accounts, &json!({"metadata": {"name": "default"}}));
        }
        let definition: Value = serde_json::from_str(resources::CRD).unwrap();
        admin.make(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            &definition,
        );
        let is_served = || admin.get("/apis/example.com/v1/things").code == 200;
        wait_until(is_served);
        let resources = Resources::of(&admin);
        let anonymous = cluster.client(None);
        let before = cluster.memory();
        let (end, mut most) = (Instant::now() + duration, before);
        let seen: Vec<Results> = std::thread::scope(|scope| {
            let clients: Vec<_> = (0..CLIENTS)
                .map(|number| {
                    let (both, resources) = ([admin.clone(), anonymous.clone()], &resources);
                    scope.spawn(move || {
                        let random = StdRng::seed_from_u64(seed.wrapping_add(number));
                        Worker::new(both, resources, random).until(end)
                    })
                })
                .collect();
            while clients.iter().any(|client| !client.is_finished()) {
                most = most.max(cluster.memory());
                std::thread::sleep(Duration::from_millis(50));
            }
            clients
                .into_iter()
                .map(|client| client.join().unwrap())
                .collect()
        });
        let mut codes: BTreeMap<u16, u64> = BTreeMap::new();
        let mut invalid = Vec::new();
        for seen in seen {
            for (code, count) in seen.codes {
                *codes.entry(code).or_default() += count;
            }
            invalid.extend(seen.invalid);
        }
        let all: u64 = codes.values().sum();
        let mib = |bytes: u64| bytes / (1024 * 1024);
        println!(
            "seed {seed}: {all} requests, {codes:?}; resident: {} MiB before, {} at most, {} after",
            mib(before),
            mib(most),
            mib(cluster.memory())
        );
        let log = cluster.log();
        let panics: Vec<&str> = log
            .lines()
            .filter(|line| line.contains("panicked"))
            .collect();
        assert!(panics.is_empty(), "seed {seed}: {panics:#?}");
        assert!(
            invalid.is_empty(),
            "seed {seed}, {} invalid responses:\n{}",
            invalid.len(),
            invalid[..invalid.len().min(20)].join("\n\n")
        );
        assert!(cluster.api.is_running(), "seed {seed}: {log}");
        assert!(most < before + GROWTH_MAX, "seed {seed}: {} MiB", mib(most));
        assert_healthy(&admin);
    }
}
