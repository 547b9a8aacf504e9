use std::time::{Duration, Instant};

use futures::FutureExt as _;
use http::Method;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use serde_json::json;

use super::borrowing::{Claim, allocate};
use super::level::Backoff;
use super::queues::{Overflow, Queues};
use super::*;
use crate::chain::info::ListQuery;
use crate::metric_table::MetricTable;

fn queuing<T>(limit: usize) -> Queues<T> {
    let overflow = Overflow::Queue {
        queues: 128,
        hand: 4,
        length: 10,
    };
    Queues::new(overflow, limit)
}

fn defaults(seats: usize) -> FlowControl {
    let flow_control = FlowControl::new(seats, &MetricTable::default());
    flow_control.configure(&bootstrap::levels(), &bootstrap::schemas());
    flow_control
}

fn user(name: &str, group: &str) -> User {
    User {
        name: name.to_owned(),
        groups: vec![group.to_owned(), "system:authenticated".to_owned()],
        ..User::default()
    }
}

fn get(path: &str) -> Info {
    Info::read(&Method::GET, path, ListQuery::default())
}

#[test]
#[rustfmt::skip]
fn requests_match_the_bootstrap_schemas() {
    const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/a/leases/b";
    let flow_control = defaults(600);
    for (name, group, path, schema) in [
        ("root", "system:masters", "/api/v1/pods", "exempt"),
        ("a", "b", "/readyz/etcd", "probes"),
        ("a", "b", "/readyzz", "global-default"),
        ("system:kube-scheduler", "", LEASE, "system-leader-election"),
        ("system:kube-scheduler", "", "/api/v1/pods", "kube-scheduler"),
        ("system:node:a", "system:nodes", "/api/v1/nodes/a/status", "system-node-high"),
        ("system:node:a", "system:nodes", "/api/v1/nodes/a/proxy", "system-nodes"),
        ("system:node:a", "system:nodes", "/apis/coordination.k8s.io/v1/leases", "system-nodes"),
        ("system:serviceaccount:kube-system:a", "system:serviceaccounts", "/api", "kube-system-service-accounts"),
        ("system:serviceaccount:kube-systems:a", "system:serviceaccounts", LEASE, "service-accounts"),
    ] {
        assert_eq!(flow_control.classify(&user(name, group), &get(path)).name, schema, "{name} {path}");
    }
    assert_eq!(flow_control.classify(&User::default(), &get("/api")).name, "catch-all");
}

#[test]
fn a_flood_fills_only_its_hand_and_does_not_delay_another_flow() {
    let mut queues = queuing(1);
    assert!(queues.try_start(1));
    let flood = (0..100).filter(|_| queues.enqueue(("s", "flood"), 1, || "flood").is_ok());
    assert_eq!(flood.count(), 40);
    assert_eq!(queues.enqueue(("s", "flood"), 1, || ""), Err("queue-full"));
    queues.enqueue(("s", "mouse"), 1, || "mouse").unwrap();
    // Each of the flood's four queues has one turn first.
    queues.limit = 6;
    let order: Vec<_> = std::iter::from_fn(|| queues.dispatch()).collect();
    assert_eq!(order, ["flood", "flood", "flood", "flood", "mouse"]);
}

#[test]
fn backlogged_flows_get_equal_time_whatever_their_requests_cost() {
    let flows = [("slow", 1.0), ("fast", 0.1)];
    let mut queues = queuing(1);
    let (mut tickets, mut spent) = (Vec::new(), [0.0_f64; 2]);
    for _ in 0..1000 {
        for (at, (flow, _)) in flows.iter().enumerate() {
            while let Ok(ticket) = queues.enqueue(("s", flow), 1, || (at, tickets.len())) {
                tickets.push(ticket);
            }
        }
        let (at, number) = queues.dispatch().unwrap();
        queues.finish(Some(tickets[number]), 1, flows[at].1);
        spent[at] += flows[at].1;
    }
    assert!((spent[0] / spent[1] - 1.0).abs() < 0.1, "{spent:?}");
}

#[test]
fn ever_new_flows_do_not_starve_a_backlogged_one() {
    let mut queues = queuing(1);
    let (mut tickets, mut served) = (Vec::new(), 0);
    let mut newcomers = 0;
    for round in 0..500 {
        while let Ok(ticket) = queues.enqueue(("s", "old"), 1, || (true, tickets.len())) {
            tickets.push(ticket);
        }
        while newcomers < 4 {
            let flow = format!("{round}-{newcomers}");
            let ticket = queues.enqueue(("s", &flow), 1, || (false, tickets.len()));
            tickets.push(ticket.unwrap());
            newcomers += 1;
        }
        let (is_old, number) = queues.dispatch().unwrap();
        queues.finish(Some(tickets[number]), 1, 0.01);
        served += usize::from(is_old);
        newcomers -= usize::from(!is_old);
    }
    assert!((150..350).contains(&served), "{served}");
}

#[test]
fn seats_are_neither_exceeded_nor_leaked() {
    let flow_control = defaults(60);
    let (info, mut random) = (get("/api"), StdRng::seed_from_u64(1));
    let users: Vec<User> = (0..4).map(|at| user(&at.to_string(), "")).collect();
    let schema = flow_control.classify(&users[0], &info);
    let level = flow_control.config.read().levels["global-default"].clone();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    let _context = runtime.enter();
    let (mut waiting, mut executing) = (Vec::new(), Vec::new());
    for _ in 0..2000 {
        match random.random_range(0..7) {
            0..3 => waiting.push(Box::pin(schema.admit(Arrival {
                user: &users[random.random_range(0..4)],
                info: &info,
                seats: 1,
                max_wait: Duration::from_secs(3600),
            }))),
            // A client disconnects, perhaps just after its request was dispatched.
            3 if !waiting.is_empty() => drop(waiting.remove(0)),
            4 => {
                waiting.retain_mut(|it| it.now_or_never().map(|it| executing.extend(it)).is_none())
            }
            _ => drop(executing.pop()),
        }
        let state = level.state.lock();
        let queues = &state.queues;
        assert!(queues.seats_in_use <= queues.limit);
        assert!(queues.waiting_seats == 0 || queues.seats_in_use == queues.limit);
    }
    drop((waiting, executing));
    let state = level.state.lock();
    assert!(state.counts.cancelled > 0 && state.counts.dispatched > 100);
    assert!(state.queues.active.is_empty());
    assert_eq!(state.queues.seats_in_use + state.queues.waiting_seats, 0);
}

#[test]
fn idle_seats_are_lent_and_taken_back() {
    let level = |lower, upper, peak: usize| Claim {
        is_exempt: false,
        lower,
        nominal: 100,
        upper,
        peak,
        smoothed: peak as f64,
    };
    let exempt = |peak| Claim {
        is_exempt: true,
        peak,
        ..Claim::default()
    };
    let busy = level(100, 999, 500);
    assert_eq!(allocate(&[level(10, 999, 0), busy]), [10, 190]);
    assert_eq!(allocate(&[level(10, 999, 70), busy]), [70, 130]);
    assert_eq!(allocate(&[level(10, 999, 900), busy]), [100, 100]);
    assert_eq!(
        allocate(&[level(10, 999, 0), level(0, 120, 500)]),
        [80, 120]
    );
    assert_eq!(
        allocate(&[level(10, 999, 900), busy, exempt(40)]),
        [60, 100, 40]
    );
    assert_eq!(
        allocate(&[level(10, 999, 900), busy, exempt(400)]),
        [10, 100, 400]
    );
}

#[test]
fn measured_demand_raises_a_limit() {
    let flow_control = defaults(600);
    let (requester, info) = (user("a", "system:serviceaccounts"), get("/api"));
    let schema = flow_control.classify(&requester, &info);
    let arrival = Arrival {
        user: &requester,
        info: &info,
        seats: 1,
        max_wait: Duration::from_secs(3600),
    };
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().build().unwrap();
    let _context = runtime.enter();
    let mut requests: Vec<_> = (0..200).map(|_| Box::pin(schema.admit(arrival))).collect();
    let mut executing = Vec::new();
    requests.retain_mut(|it| it.now_or_never().map(|it| executing.push(it)).is_none());
    // kube-apiserver's limit for an idle workload-low.
    assert_eq!(executing.len(), 56);
    flow_control.adjust_borrowing();
    requests.retain_mut(|it| it.now_or_never().map(|it| executing.push(it)).is_none());
    assert_eq!(executing.iter().flatten().count(), 200);
}

#[test]
fn retry_after_follows_the_rate_of_rejections() {
    let start = Instant::now();
    let mut backoff = Backoff::new(start);
    let mut at = |millis: u64| backoff.rejected(start + Duration::from_millis(millis));
    let flood: Vec<u32> = (0..1000).map(|step| at(step * 100)).collect();
    assert_eq!([flood[9], flood[10], flood[30], flood[999]], [1, 2, 4, 32]);
    assert_eq!(at(1_000_000), 1);
}

#[test]
fn a_bootstrap_object_is_reverted_unless_it_was_taken_over() {
    let levels = bootstrap::levels();
    let revised = |default: &Value, annotation: Value, generation: u32| {
        let mut stored = default.clone();
        stored["spec"]["limited"]["lendablePercent"] = 7.into();
        stored["metadata"]["generation"] = generation.into();
        stored["metadata"]["annotations"] =
            json!({"apf.kubernetes.io/autoupdate-spec": annotation});
        let revised = bootstrap::revise(&stored, default)?;
        let annotation = &revised["metadata"]["annotations"]["apf.kubernetes.io/autoupdate-spec"];
        Some((revised["spec"] == default["spec"], annotation == "true"))
    };
    let (mandatory, suggested) = (&levels[1], &levels[2]);
    assert_eq!(revised(suggested, json!("true"), 2), Some((true, true)));
    assert_eq!(revised(suggested, json!("false"), 2), None);
    assert_eq!(revised(suggested, json!("?"), 1), Some((true, true)));
    assert_eq!(revised(suggested, Value::Null, 2), Some((false, false)));
    assert_eq!(revised(mandatory, json!("false"), 2), Some((true, true)));
    assert!(bootstrap::is_obsolete(suggested, &levels[..2]));
    assert!(!bootstrap::is_obsolete(suggested, &levels));
}
