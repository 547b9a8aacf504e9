//! Differential tests of PodSecurity, LimitRanger and ResourceQuota against verdicts of Kubernetes 1.37.2.
//!
//! The fixture has one case per line; `tests/support/fixtures/record` writes it.

use api::quota::Evaluator;
use api::resource_list;
use serde_json::{Value, json};

use super::fixture::{Cluster, creates_pod, request_for};
use super::limit_ranger::LimitRanger;
use super::pod_security::checks::details;
use super::pod_security::policy::Version;
use super::pod_security::{Level, Pod, Rules, violations};
use super::quota::charge;
use super::request::Operation;

const CASES: &str = include_str!("fixture/upstream.jsonl");

fn cases(kind: &str) -> Vec<Value> {
    let all = CASES
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    let found: Vec<Value> = all.filter(|case: &Value| case["kind"] == kind).collect();
    assert!(found.len() > 15);
    found
}

#[test]
fn pod_security_matches_kubernetes() {
    for case in cases("security") {
        for (name, level) in [
            ("baseline", Level::Baseline),
            ("restricted", Level::Restricted),
        ] {
            // A result holds from its minor version until the next result's.
            let results = case["results"][name].as_array().unwrap();
            for minor in 0..=u64::from(api::version::MINOR) {
                let version = Version(Some(minor));
                let result = results.iter().rfind(|it| it[0].as_u64() <= Some(minor));
                let broken = violations(Rules { level, version }, Pod::of(&case["pod"]));
                let expected = &result.unwrap()[1];
                assert_eq!(details(&broken), *expected, "{name} {version:?} {case}");
            }
        }
    }
}

#[test]
fn limit_ranger_matches_kubernetes() {
    for case in cases("limit") {
        let range = json!({
            "metadata": {"name": "r", "namespace": "n"},
            "spec": {"limits": case["limits"]},
        });
        let cluster = Cluster::default().with("", "limitranges", range);
        let request = creates_pod();
        let admitted = request.admit(&LimitRanger, case["pod"].clone(), &cluster);
        let admitted = admitted.unwrap();
        let note = &admitted["metadata"]["annotations"]["kubernetes.io/limit-ranger"];
        assert_eq!(note, &case["note"], "{case}");
        assert_eq!(admitted["spec"], case["made"], "{case}");
        let rejection = request.validate(&LimitRanger, &admitted, &cluster).err();
        let text = rejection.map(|status| status.message).unwrap_or_default();
        let why = text.strip_prefix("pods \"x\" is forbidden: ");
        assert_eq!(why.unwrap_or_default(), case["error"], "{case}");
    }
}

#[test]
fn resource_quota_matches_kubernetes() {
    let now = "2026-01-01T00:00:00Z".parse().unwrap();
    for case in cases("quota") {
        let used = Evaluator::Pods.usage(&case["pod"], now);
        assert_eq!(resource_list::to_json(&used), case["used"], "{case}");
        let operation = match case["op"].as_str() {
            Some("UPDATE") => Operation::Update,
            _ => Operation::Create,
        };
        let subresource = match case["sub"].as_str() {
            Some("resize") => "resize",
            Some("status") => "status",
            _ => "",
        };
        let mut request = request_for(operation, "", "pods", "Pod").subresource(subresource);
        if case["old"].is_object() {
            request = request.over(case["old"].clone());
        }
        let quotas = case["quotas"].as_array().unwrap();
        let mut changed = json!({});
        let mut error = String::new();
        match charge(
            &request.request(),
            &case["pod"],
            quotas,
            &Cluster::default(),
            now,
        ) {
            Ok(charges) => {
                for charge in charges {
                    changed[charge.name] = charge.status;
                }
            }
            Err(status) => error = status.message,
        }
        assert_eq!(error, case["error"], "{case}");
        assert_eq!(changed, case["changed"], "{case}");
    }
}
