use serde_json::{Value, json};

use super::*;
use crate::dra::{Slice, Status, results};
use crate::fixture::{node, read};
use crate::profile::Profile;
use crate::queue::Backoff;
use crate::view::partial::PartialPod;

/// A state whose clock stands still.
struct Cluster(State, Instant);

impl Cluster {
    /// Nodes `n0`, `n1` and so on, with these numbers of devices of the class `gpu`.
    fn new(counts: &[usize]) -> Self {
        let (mut state, now) = (
            State::new(vec![Profile::default()], Backoff::default()),
            Instant::now(),
        );
        for (at, count) in counts.iter().enumerate() {
            let name = format!("n{at}");
            state.set_node(Arc::new(node(&name, &json!({}), &json!({}))), now);
            let device = |it: usize| json!({"name": format!("d{it}"), "attributes": {name.clone(): {"bool": true}}});
            let devices: Vec<_> = (0..*count).map(device).collect();
            let pool = json!({"name": name, "resourceSliceCount": 1});
            let slice = json!({"spec": {"driver": "x.io", "nodeName": name, "pool": pool, "devices": devices}});
            state
                .world
                .devices
                .pools
                .set(&name, Some(Arc::new(Slice::read(&slice))));
        }
        let class = json!({"spec": {"extendedResourceName": "x.io/gpu"}});
        state
            .world
            .devices
            .classes
            .insert("gpu".to_owned(), Arc::new(class));
        state.world.devices.status = Status::Synced;
        Self(state, now)
    }

    fn claim(&mut self, name: &str, requests: &[Value], status: Value) {
        let metadata = json!({"namespace": "n", "name": name, "uid": name});
        let claim = Claim::read(
            &json!({"metadata": metadata, "spec": {"devices": {"requests": requests}}, "status": status}),
        );
        let key = claim.key.clone();
        self.0
            .set_resource_claim(&key, Some(Arc::new(claim)), self.1);
    }

    fn pod(&mut self, name: &str, spec: Value) -> String {
        let pod: PartialPod =
            read(json!({"metadata": {"namespace": "n", "name": name, "uid": name}, "spec": spec}));
        let demand = Demand::of(pod.fields()).map(Arc::new);
        let pod = Arc::new(Pod::from(pod));
        self.0.set_demand(&pod, demand);
        self.0.set_pod(pod, self.1);
        self.step()
    }

    /// Schedules a pod with a claim of the same name.
    fn request(&mut self, name: &str, requests: &[Value]) -> String {
        self.claim(name, requests, Value::Null);
        self.pod(name, using(name))
    }

    /// The node or the message of the next cycle; empty if there is none.
    fn step(&mut self) -> String {
        match self.0.step(self.1) {
            Some(Work::Bind(_, placement)) => placement.node,
            Some(Work::Report(_, verdict)) => verdict.message,
            None => String::new(),
        }
    }
}

fn using(claim: &str) -> Value {
    json!({"resourceClaims": [{"name": "c", "resourceClaimName": claim}]})
}

fn gpus(count: usize) -> Value {
    json!({"name": format!("r{count}"), "exactly": {"deviceClassName": "gpu", "count": count}})
}

fn selecting(expression: &str) -> Value {
    let mut request = gpus(1);
    request["exactly"]["selectors"] = json!([{"cel": {"expression": expression}}]);
    request
}

#[test]
fn a_device_is_in_use_from_its_cycle_until_deallocation() {
    let mut cluster = Cluster::new(&[1]);
    assert_eq!(cluster.request("a", &[gpus(1)]), "n0");
    assert!(
        cluster
            .request("b", &[gpus(1)])
            .contains("1 cannot allocate all claims. still not schedulable")
    );
    assert_eq!(cluster.pod("sharer", using("a")), "");
    let reservation = cluster.0.world.devices.reservation("a").unwrap();
    cluster.claim("a", &[], json!({"allocation": reservation.claims[0].new}));
    assert_eq!(cluster.step(), "n0");
    cluster.0.release_devices("a", cluster.1);
    cluster.0.release_devices("sharer", cluster.1);
    assert_eq!(cluster.step(), "");
    cluster.claim("a", &[], Value::Null);
    assert_eq!(cluster.step(), "n0");
}

#[test]
fn a_selector_error_on_one_node_fails_the_cycle() {
    let message = Cluster::new(&[1, 1]).request("a", &[selecting("device.attributes['x.io'].n0")]);
    assert!(message.contains("CEL runtime error"), "{message}");
}

#[test]
fn the_node_with_the_first_choice_wins() {
    let choices = [2, 1].map(
        |count| json!({"name": format!("s{count}"), "deviceClassName": "gpu", "count": count}),
    );
    let request = json!({"name": "r", "firstAvailable": choices});
    assert_eq!(Cluster::new(&[1, 1, 2, 1]).request("a", &[request]), "n2");
}

#[test]
fn costly_pods_take_turns_and_do_not_delay_others() {
    let mut cluster = Cluster::new(&[30, 30]);
    assert!(
        cluster
            .request("pruned", &[gpus(31)])
            .contains("2 cannot allocate all claims")
    );
    assert!(
        cluster
            .request("search", &[gpus(15), gpus(16)])
            .contains("2 timed out")
    );
    let loops = selecting("lists.range(999).all(a, lists.range(999).all(b, a + b >= 0))");
    assert!(cluster.request("loops", &[loops]).contains("2 timed out"));
    assert!(cluster.request("cheap", &[gpus(1)]).starts_with('n'));
    assert_eq!(cluster.step(), "");
    cluster.1 = cluster.0.next().unwrap();
    assert!(cluster.step().contains("timed out"));
    assert_eq!(cluster.step(), "");
    assert_eq!(
        Cluster::new(&[30, 31]).request("search", &[gpus(15), gpus(16)]),
        "n1"
    );
}

#[test]
fn a_taint_rule_applies_until_it_is_deleted() {
    let mut cluster = Cluster::new(&[1]);
    let rule = json!({"spec": {"deviceSelector": {"pool": "n0"}, "taint": {"key": "k", "effect": "NoSchedule"}}});
    cluster
        .0
        .world
        .devices
        .taint_rules
        .insert("r".to_owned(), Arc::new(rule));
    assert!(cluster.request("a", &[gpus(1)]).contains("cannot allocate"));
    cluster
        .0
        .update_devices(|it| it.taint_rules.clear(), cluster.1);
    assert_eq!(cluster.step(), "n0");
}

#[test]
fn only_an_unused_claim_is_deallocated() {
    for consumer in ["a", "other"] {
        let mut cluster = Cluster::new(&[1]);
        let nowhere = json!({"nodeSelector": {"nodeSelectorTerms": []}});
        cluster.claim(
            "c",
            &[],
            json!({"allocation": nowhere, "reservedFor": [{"uid": consumer}]}),
        );
        assert!(
            cluster
                .pod("a", using("c"))
                .contains("not available on the node")
        );
        assert_eq!(
            cluster.0.world.devices.obstacles.contains_key("a"),
            consumer == "a"
        );
    }
}

#[test]
fn init_containers_borrow_extended_resources() {
    for resource in ["x.io/gpu", "deviceclass.resource.kubernetes.io/gpu"] {
        let container = |count: &str| json!({"name": count, "resources": {"requests": {"cpu": "1", resource: count}}});
        let mut cluster = Cluster::new(&[2, 3]);
        let spec = json!({"initContainers": [container("3")], "containers": [container("2")]});
        assert_eq!(cluster.pod("a", spec), "n1");
        let reservation = cluster.0.world.devices.reservation("a").unwrap();
        assert_eq!(results(reservation.claims[0].allocation()).len(), 3);
        assert_eq!(reservation.extended.mappings.len(), 3);
        assert_eq!(
            reservation.extended.requests[0]["name"],
            "container-1-request-1"
        );
    }
}

#[test]
fn without_the_api_only_pods_with_claims_stay_pending() {
    let mut cluster = Cluster::new(&[1]);
    cluster.0.world.devices.status = Status::Starting;
    assert_eq!(cluster.request("a", &[gpus(1)]), "");
    assert_eq!(cluster.pod("plain", json!({})), "n0");
    cluster.0.update_devices(
        |it| it.status = Status::Unavailable("forbidden".to_owned()),
        cluster.1,
    );
    assert!(cluster.step().contains("cannot be allocated: forbidden"));
}
