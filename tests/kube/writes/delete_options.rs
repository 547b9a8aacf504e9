//! `DeleteOptions` in the query and in the body. The outcomes are those of kube-apiserver 1.34.3.

use serde_json::{Value, json};

use super::{CORE, JSON, Session, warnings};
use crate::cluster::Cluster;

/// The query; the body; the status code; what is left: `gone`, or the finalizers and the grace period.
type Case = (&'static str, &'static str, u16, &'static str);

const KEPT: &str = "null null";
const ORPHANING: &str = r#"["orphan"] 0"#;

#[rustfmt::skip]
const CONFIG_MAP: &[Case] = &[
    ("dryRun=x", "", 422, KEPT),
    ("dryRun=", "", 422, KEPT),
    ("", r#"{"dryRun":["x","All"]}"#, 422, KEPT),
    ("", r#"{"dryRun":[]}"#, 200, "gone"),
    ("", r#"{"kind":"DeleteOptions","apiVersion":"x/v9","dryRun":["All"]}"#, 200, KEPT),
    ("uid=x", "", 409, KEPT),
    ("uid=", "", 200, "gone"),
    ("uid=x", "{}", 200, "gone"),
    ("resourceVersion=1", "", 409, KEPT),
    ("", r#"{"preconditions":{"uid":"x"}}"#, 409, KEPT),
    ("", r#"{"preconditions":{"resourceVersion":"1"}}"#, 409, KEPT),
    ("propagationPolicy=Orphan", "", 200, ORPHANING),
    ("propagationPolicy=Orphan", "{}", 200, "gone"),
    ("propagationPolicy=", "", 422, KEPT),
    ("", r#"{"propagationPolicy":"Foreground"}"#, 200, r#"["foregroundDeletion"] 0"#),
    ("orphanDependents=true", "", 200, ORPHANING),
    ("orphanDependents=true&propagationPolicy=Orphan", "", 422, KEPT),
    ("gracePeriodSeconds=x", "", 400, KEPT),
    // kube-apiserver deletes here.
    ("dryRun=All", "{}", 200, KEPT),
    // kube-apiserver responds with 500 here.
    ("", r#"{"kind":"Pod","apiVersion":"v1"}"#, 400, KEPT),
];

const UNBOUND_POD: &[Case] = &[
    ("", "", 200, "gone"),
    ("gracePeriodSeconds=7", "", 200, "gone"),
    ("", r#"{"gracePeriodSeconds":7}"#, 200, "gone"),
];

const BOUND_POD: &[Case] = &[
    ("", "", 200, "null 30"),
    ("gracePeriodSeconds=7", "", 200, "null 7"),
    ("", r#"{"gracePeriodSeconds":7}"#, 200, "null 7"),
    ("gracePeriodSeconds=7", "{}", 200, "null 30"),
    ("gracePeriodSeconds=0", "", 200, "gone"),
    ("gracePeriodSeconds=-5", "", 200, "null 1"),
    ("orphanDependents=false", "", 202, "null 30"),
];

const ORPHANING_BY_DEFAULT: &[Case] = &[
    ("", "", 200, ORPHANING),
    ("propagationPolicy=Background", "", 200, "gone"),
];

#[test]
fn options_in_query_and_body() {
    let cluster = Cluster::start();
    let session = Session::new(&cluster);
    let containers = json!([{"name": "c", "image": "i"}]);
    let template = |policy: &str| json!({"template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": containers, "restartPolicy": policy}}});
    let core = |plural: &str| format!("{CORE}/{plural}");
    let jobs = "/apis/batch/v1/namespaces/writes/jobs".to_owned();
    for (collection, spec, cases) in [
        (core("configmaps"), Value::Null, CONFIG_MAP),
        (core("pods"), json!({"containers": containers}), UNBOUND_POD),
        (
            core("pods"),
            json!({"containers": containers, "nodeName": "n"}),
            BOUND_POD,
        ),
        (
            core("replicationcontrollers"),
            template("Always"),
            ORPHANING_BY_DEFAULT,
        ),
        (jobs.clone(), template("Never"), ORPHANING_BY_DEFAULT),
    ] {
        for (query, body, code, left) in cases {
            let object = json!({"metadata": {"generateName": "it-"}, "spec": spec});
            let created = session.json("POST", &collection, &object).value();
            let path = format!("{collection}/{}", super::text(&created["metadata"]["name"]));
            let reply = session.send("DELETE", &format!("{path}?{query}"), JSON, body.as_bytes());
            let after = session.get(&path);
            let metadata = &after.value()["metadata"];
            let found = match after.code {
                404 => "gone".to_owned(),
                _ => format!(
                    "{} {}",
                    metadata["finalizers"], metadata["deletionGracePeriodSeconds"]
                ),
            };
            assert_eq!(
                (reply.code, &*found),
                (*code, *left),
                "{path}?{query} {body}"
            );
            let is_warned = collection == jobs && query.is_empty();
            assert_eq!(warnings(&reply).len(), usize::from(is_warned), "{path}");
        }
    }
    for (method, path, kind) in [
        ("POST", "configmaps", "Create"),
        ("PUT", "configmaps/it", "Update"),
        ("PATCH", "configmaps/it", "Patch"),
    ] {
        let path = format!("{}?dryRun=x&fieldValidation=y", core(path));
        assert_eq!(
            session.json(method, &path, &super::named("it")).message(),
            format!(
                "{kind}Options.meta.k8s.io \"\" is invalid: [dryRun: Unsupported value: [\"x\"]: supported values: \"All\", \
                 fieldValidation: Unsupported value: \"y\": supported values: \"\", \"Ignore\", \"Strict\", \"Warn\"]"
            )
        );
    }
}
