use api::schema::{Shape, builtin};
use serde_json::json;

use super::*;
use crate::registry::Served;

/// The subjects of the warnings about an object.
fn subjects(group: &str, kind: &str, object: &Value) -> Vec<String> {
    let subject = |warning: String| warning.split_once(' ').unwrap().0.to_owned();
    let all = warnings(group, kind, object);
    all.into_iter().map(subject).collect()
}

#[test]
fn every_row_names_a_field_that_exists() {
    let served = Served::builtin();
    for (scope, path, ..) in TABLE {
        let root = match scope {
            // These are CRDs, against which `site_tests` checks the rows.
            Kind(GATEWAY_API, _) => continue,
            Kind(group, kind) => served
                .registry
                .resources()
                .find(|it| (&*it.group, &*it.kind) == (*group, *kind))
                .and_then(|it| it.type_id),
            Pod => builtin().named("io.k8s.api.core.v1.PodTemplateSpec"),
            Container => builtin().named("io.k8s.api.core.v1.Container"),
        };
        let mut shape = Shape::Object(root.unwrap());
        for name in path.split_terminator('.') {
            if let Shape::List(list) = &shape {
                shape = list.item.shape.clone();
            }
            shape = match &shape {
                Shape::Object(id) => builtin()
                    .get(*id)
                    .field(name)
                    .expect(path)
                    .slot
                    .shape
                    .clone(),
                Shape::Map(of) => of.value.shape.clone(),
                other => panic!("{path}: {other:?}"),
            };
        }
    }
}

#[test]
fn fields_of_pods_and_templates_are_named() {
    let pod = json!({
        "metadata": {"annotations": {"kubernetes.io/egress-bandwidth": "1M"}},
        "spec": {
            "securityContext": {"seLinuxOptions": {"level": "s0"}},
            "initContainers": [{}, {"securityContext": {"seLinuxOptions": {"type": "spc_t"}}}],
            "volumes": [{}, {"projected": {"sources": [{"podCertificate": {"keyType": "RSA4096"}}]}}],
        },
    });
    let fields = [
        "spec.securityContext.seLinuxOptions",
        "spec.initContainers[1].securityContext.seLinuxOptions",
        "metadata.annotations",
        "spec.volumes[1].projected.sources[0].podCertificate.keyType",
    ];
    assert_eq!(subjects("", "Pod", &pod), fields);
    let cron_job = json!({"spec": {"jobTemplate": {"spec": {"template": pod}}}});
    assert_eq!(
        subjects("batch", "CronJob", &cron_job),
        fields.map(|field| format!("spec.jobTemplate.spec.template.{field}"))
    );
}

#[test]
fn no_op_values_get_no_warning() {
    let pod = json!({
        "metadata": {"annotations": {"example.test/bandwidth": "1M"}},
        "spec": {
            "securityContext": {"seLinuxOptions": {}},
            "containers": [{"securityContext": {"seLinuxOptions": {}}}],
            "volumes": [{"projected": {"sources": [{"podCertificate": {"keyType": "ED25519"}}]}}],
        },
    });
    assert_eq!(subjects("", "Pod", &pod), [""; 0]);
}
