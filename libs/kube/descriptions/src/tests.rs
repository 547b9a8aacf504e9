use super::*;

#[test]
fn every_type_is_described_except_lists_and_request_options() {
    let words = BuiltinDescriptions::load();
    let mut bare = Vec::new();
    for (_, of) in api::schema::builtin().types() {
        let is_extra = of.kinds.iter().any(|kind| {
            kind.kind.ends_with("List")
                || kind.kind.ends_with("Options") && &*kind.kind != "DeleteOptions"
        });
        let described = of
            .fields
            .iter()
            .any(|field| words.field(&of.name, &field.json).is_some());
        if !is_extra && !of.fields.is_empty() && !described {
            bare.push(&*of.name);
        }
    }
    bare.sort_unstable();
    let known = [
        // Never served by themselves.
        "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.ConversionRequest",
        "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.ConversionResponse",
        // Kubernetes does not describe its fields.
        "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.ExternalDocumentation",
        "io.k8s.apimachinery.pkg.apis.meta.v1.GroupResource",
        "io.k8s.apimachinery.pkg.apis.meta.v1.WatchEvent",
    ];
    assert_eq!(bare, known);
    let text = words.field("io.k8s.api.apps.v1.DeploymentSpec", "replicas");
    assert!(
        text.unwrap_or_default().contains("desired pods"),
        "{text:?}"
    );
}

#[test]
fn k8s_openapi_knows_every_field_of_a_pod_template() {
    let words = BuiltinDescriptions::load();
    let names = [
        "PodSpec",
        "Container",
        "PodSecurityContext",
        "SecurityContext",
    ];
    let names = names.map(|name| format!("io.k8s.api.core.v1.{name}"));
    let types = api::schema::builtin().types().map(|(_, of)| of);
    let types = Vec::from_iter(types.filter(|of| names.iter().any(|it| *it == *of.name)));
    assert_eq!(types.len(), names.len());
    for of in types {
        for field in &of.fields {
            assert!(
                words.field(&of.name, &field.json).is_some(),
                "k8s-openapi lacks {}.{}, so the controllers would drop it from templates",
                of.name,
                field.json
            );
        }
    }
}
