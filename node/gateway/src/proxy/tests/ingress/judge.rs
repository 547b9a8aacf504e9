//! Generated requests go to the gateway and to nginx, which have the same rules (`judge/site.txt`).
//!
//! What the backends have received is read from them, and not from the responses. `PINTLE_GUARD_REQUESTS` sets the number
//! of requests, and `PINTLE_GUARD_SEED` the seed of the first; each further request has the next seed.

mod generate;
mod probe;
mod verdict;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use super::nginx::Nginx;
use super::world::World;
use verdict::Verdict;

const SITE: &str = include_str!("judge/site.txt");
const MAX_SHOWN: usize = 40;

/// A text of the gateway's rules, and a replacement that lets more through.
const PLANTED_FAULTS: [(&str, &str); 4] = [
    ("mixed.test/admin web |", "mixed.test/admin web Exact |"),
    ("proxy-body-size: 100k", "proxy-body-size: 0"),
    (
        "auth-response-headers: X-User",
        "auth-response-headers: X-Other",
    ),
    ("location ~* ", "location ~ "),
];

struct Judge {
    nginx: Nginx,
    world: World,
}

#[tokio::test]
async fn no_request_gets_past_a_guard_that_nginx_upholds() {
    let Some(judge) = Judge::start(|line| line.to_owned()).await else {
        return;
    };
    let mut counts = BTreeMap::<Verdict, usize>::new();
    let mut failures = Vec::new();
    for seed in seeds() {
        let (verdict, evidence) = judge.try_request(seed).await;
        *counts.entry(verdict).or_default() += 1;
        if matches!(verdict, Verdict::Leak | Verdict::Difference) && counts[&verdict] <= MAX_SHOWN {
            failures.push(format!("{verdict:?} with seed {seed}: {evidence}"));
        }
    }
    for (verdict, count) in counts {
        println!("{count:>7} {verdict:?}");
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

impl Judge {
    /// `edit` changes each line of the gateway's rules. Returns `None` if there is no nginx.
    async fn start(edit: impl Fn(&str) -> String) -> Option<Self> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let installed: Option<PathBuf> = std::env::split_paths(&path)
            .map(|it| it.join("nginx"))
            .find(|it| it.is_file());
        let Some(program) = Nginx::named_program().or(installed) else {
            harness::skipped("nginx is not installed");
            return None;
        };
        let site = SITE.replace("\n  ", " ");
        let mut world = World::with(&[]).await;
        for line in site.lines() {
            if line.starts_with("ingress ") || line.starts_with("route ") {
                world.apply(&edit(line));
            }
        }
        assert_eq!(world.problems, "");
        let nginx = Nginx::run(&program, &world, &site).await;
        Some(Self { nginx, world })
    }

    async fn try_request(&self, seed: u64) -> (Verdict, String) {
        let mut probe = generate::probe(seed);
        let nginx = if probe.version == http::Version::HTTP_2 {
            self.nginx.http2_port
        } else {
            self.nginx.ports[0]
        };
        let ours = probe.send(self.world.ports[0]).await;
        let mut theirs = probe.send(nginx).await;
        let mut verdict = Verdict::of(&probe, &ours, &theirs);
        let request = probe.to_string();
        // The guards are then judged by the request that the gateway has passed on.
        if ours.status != theirs.status && probe.remove_redundant_header() {
            theirs = probe.send(nginx).await;
            verdict = match Verdict::of(&probe, &ours, &theirs) {
                Verdict::Same(_) => Verdict::RedundantHeader,
                other => other,
            };
        }
        (
            verdict,
            format!("{request}\n  Pintle {ours:?}\n  nginx {theirs:?}"),
        )
    }
}

fn seeds() -> Range<u64> {
    let number = |name, default: u64| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let first = number("PINTLE_GUARD_SEED", 1);
    first..first + number("PINTLE_GUARD_REQUESTS", 2000)
}

mod long {
    use super::*;

    #[tokio::test]
    async fn each_planted_fault_is_found() {
        for (right, wrong) in PLANTED_FAULTS {
            let Some(judge) = Judge::start(|line| line.replace(right, wrong)).await else {
                return;
            };
            let mut seed = 1;
            while judge.try_request(seed).await.0 != Verdict::Leak {
                seed += 1;
                assert!(seed < 20_000, "{wrong} goes unnoticed");
            }
            println!("seed {seed} finds {wrong}");
        }
    }
}
