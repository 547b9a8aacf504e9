use http::Method;

use super::policy::{Level, Policy, Stage, Verdict};
use crate::authn::User;
use crate::chain::info::{Info, ListQuery};

fn policy(rest: &str) -> Result<Policy, String> {
    Policy::parse(format!("apiVersion: audit.k8s.io/v1\nkind: Policy\n{rest}").as_bytes())
        .map_err(|error| error.to_string())
}

fn evaluate(policy: &Policy, path: &str) -> Verdict {
    let user = User {
        name: "alice".to_owned(),
        groups: vec!["developers".to_owned()],
        ..User::default()
    };
    policy.evaluate(&user, &Info::read(&Method::GET, path, ListQuery::default()))
}

#[test]
#[rustfmt::skip]
fn a_rule_matches_if_all_its_conditions_do() {
    let paths = [
        ("pod", "/api/v1/namespaces/a/pods/p"),
        ("log", "/api/v1/namespaces/a/pods/p/log"),
        ("nodes", "/api/v1/nodes"),
        ("job", "/apis/batch/v1/namespaces/b/jobs/j"),
        ("health", "/healthz/etcd"),
    ];
    for (conditions, expected) in [
        ("users: [alice], verbs: null", "pod log nodes job health"),
        ("users: [bob]", ""),
        ("userGroups: [x, developers], verbs: [list]", "nodes"),
        ("namespaces: ['', b]", "nodes job"),
        ("resources: [{}]", "pod log nodes"),
        ("resources: [{resources: [pods]}]", "pod"),
        ("resources: [{resources: [pods/*]}]", "pod log"),
        ("resources: [{resources: ['*/log']}]", "log"),
        ("resources: [{group: '*', resources: ['*'], resourceNames: [j]}]", "job"),
        ("nonResourceURLs: [/healthz]", ""),
        ("nonResourceURLs: [/health*, /api*]", "health"),
    ] {
        let policy = policy(&format!("rules: [{{level: Request, {conditions}}}]")).unwrap();
        let matched = paths.iter().filter(|(_, path)| evaluate(&policy, path).level == Level::Request);
        let matched: Vec<&str> = matched.map(|(name, _)| *name).collect();
        assert_eq!(matched.join(" "), expected, "{conditions}");
    }
}

#[test]
fn a_rule_adds_to_the_omitted_stages_and_overrides_the_omitted_fields() {
    let policy = policy(
        "omitStages: [RequestReceived]\nomitManagedFields: true\nrules:\n\
         - {level: Metadata, verbs: [list], omitStages: [Panic], omitManagedFields: false}\n\
         - {level: Request}",
    );
    let policy = policy.unwrap();
    let first = evaluate(&policy, "/api/v1/pods");
    assert_eq!(first.omit_stages, [Stage::RequestReceived, Stage::Panic]);
    assert!(!first.omit_managed_fields && evaluate(&policy, "/").omit_managed_fields);
}

#[test]
#[rustfmt::skip]
fn an_invalid_policy_is_rejected() {
    for (rules, error) in [
        ("[]", "0 rules"),
        ("[{}]", "rules[0].level: Required value"),
        ("[{level: All}]", "unknown variant `All`"),
        ("[{level: None, omitStages: [End]}]", "`End`"),
        ("[{level: None, nonResourceURLs: [a]}]", "must begin with"),
        ("[{level: None, nonResourceURLs: [/*a]}]", "final character"),
        ("[{level: None, nonResourceURLs: [/], namespaces: [a]}]", "both regular resources"),
        ("[{level: None, resources: [{group: apps/v1}]}]", "rules[0].resources.group"),
        ("[{level: None, resources: [{resourceNames: [a]}]}]", "requires at least one resource"),
    ] {
        let found = policy(&format!("rules: {rules}")).err().unwrap();
        assert!(found.contains(error), "{found}");
    }
}
