//! The Secrets, ConfigMaps, PVCs and ResourceClaims that pods and PersistentVolumes reference, for the Node
//! authorizer's graph. Of a pod, the server decodes only the fields that [`super::pod_fields`] lists.

use api::unstructured::{items, text};
use serde_json::Value;

fn containers(spec: &Value) -> impl Iterator<Item = &Value> {
    let kinds = ["initContainers", "containers", "ephemeralContainers"];
    kinds.into_iter().flat_map(|kind| items(&spec[kind]))
}

/// The names in the containers' `env` and `envFrom`, for the source `secret` or `configMap`.
fn environment<'a>(spec: &'a Value, kind: &str) -> impl Iterator<Item = &'a str> {
    let (whole, one) = (format!("{kind}Ref"), format!("{kind}KeyRef"));
    containers(spec).flat_map(move |container| {
        let from = items(&container["envFrom"]).iter();
        let from = from.map(|source| text(&source[&whole]["name"]));
        let single = items(&container["env"]).iter();
        let single = single.map(|variable| text(&variable["valueFrom"][&one]["name"]));
        from.chain(single).collect::<Vec<_>>()
    })
}

/// The sources of projected volumes of this kind.
fn projected<'a>(spec: &'a Value, kind: &'a str) -> impl Iterator<Item = &'a str> {
    let volumes = items(&spec["volumes"]).iter();
    let sources = volumes.flat_map(|volume| items(&volume["projected"]["sources"]));
    sources.map(move |source| text(&source[kind]["name"]))
}

/// The names of the secrets that a pod refers to; may repeat.
pub(super) fn secrets(spec: &Value) -> Vec<&str> {
    let pulls = items(&spec["imagePullSecrets"]).iter();
    let pulls = pulls.map(|reference| text(&reference["name"]));
    let volumes = items(&spec["volumes"]).iter().flat_map(|volume| {
        let by_reference = [
            "cephfs",
            "cinder",
            "flexVolume",
            "rbd",
            "scaleIO",
            "iscsi",
            "storageos",
        ];
        let by_reference = by_reference.map(|kind| text(&volume[kind]["secretRef"]["name"]));
        let others = [
            text(&volume["azureFile"]["secretName"]),
            text(&volume["secret"]["secretName"]),
            text(&volume["csi"]["nodePublishSecretRef"]["name"]),
        ];
        by_reference.into_iter().chain(others)
    });
    let all = pulls.chain(environment(spec, "secret"));
    let all = all.chain(volumes).chain(projected(spec, "secret"));
    all.filter(|name| !name.is_empty()).collect()
}

/// The names of the config maps that a pod refers to; may repeat.
pub(super) fn config_maps(spec: &Value) -> Vec<&str> {
    let volumes = items(&spec["volumes"]).iter();
    let volumes = volumes.map(|volume| text(&volume["configMap"]["name"]));
    let all = environment(spec, "configMap").chain(volumes);
    let all = all.chain(projected(spec, "configMap"));
    all.filter(|name| !name.is_empty()).collect()
}

/// The names of the persistent volume claims of a pod.
pub(super) fn claims(pod: &str, spec: &Value) -> Vec<String> {
    let volumes = items(&spec["volumes"]).iter();
    volumes.filter_map(|volume| claim_of(pod, volume)).collect()
}

/// The persistent volume claim behind a volume of a pod, if there is one.
pub(super) fn claim_of(pod: &str, volume: &Value) -> Option<String> {
    let claim = &volume["persistentVolumeClaim"];
    let name = match (claim.is_object(), volume["ephemeral"].is_object()) {
        (true, _) => text(&claim["claimName"]).to_owned(),
        (false, true) => format!("{pod}-{}", text(&volume["name"])),
        (false, false) => return None,
    };
    (!name.is_empty()).then_some(name)
}

/// The names of a pod's ResourceClaims, except those not yet generated from a template.
pub(super) fn resource_claims<'a>(spec: &'a Value, status: &'a Value) -> Vec<&'a str> {
    let made = items(&status["resourceClaimStatuses"]);
    let wanted = items(&spec["resourceClaims"]).iter().map(|claim| {
        match text(&claim["resourceClaimName"]) {
            "" => {
                let name = text(&claim["name"]);
                let mut made = made.iter().filter(|made| text(&made["name"]) == name);
                made.next()
                    .map_or("", |made| text(&made["resourceClaimName"]))
            }
            name => name,
        }
    });
    let extended = text(&status["extendedResourceClaimStatus"]["resourceClaimName"]);
    let all = wanted.chain([extended]);
    all.filter(|name| !name.is_empty()).collect()
}

/// The secrets that a kubelet needs for a persistent volume: namespace and name.
pub(super) fn secrets_of_volume(spec: &Value) -> Vec<(&str, &str)> {
    let of_claim = text(&spec["claimRef"]["namespace"]);
    let mut found = Vec::new();
    let file = &spec["azureFile"];
    let namespace = match text(&file["secretNamespace"]) {
        "" => of_claim,
        namespace => namespace,
    };
    found.push((namespace, text(&file["secretName"])));
    for kind in ["cephfs", "flexVolume", "rbd", "scaleIO", "iscsi"] {
        let reference = &spec[kind]["secretRef"];
        let namespace = match text(&reference["namespace"]) {
            "" => of_claim,
            namespace => namespace,
        };
        found.push((namespace, text(&reference["name"])));
    }
    for reference in [
        &spec["cinder"]["secretRef"],
        &spec["storageos"]["secretRef"],
        &spec["csi"]["nodePublishSecretRef"],
        &spec["csi"]["nodeStageSecretRef"],
        &spec["csi"]["nodeExpandSecretRef"],
    ] {
        found.push((text(&reference["namespace"]), text(&reference["name"])));
    }
    found.retain(|(_, name)| !name.is_empty());
    found
}
