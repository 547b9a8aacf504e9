//! `ServiceAccount` admission plugin: gives every pod a service account and mounts its projected token.

use std::collections::HashSet;
use std::sync::Arc;

use api::status::Reason;
use serde_json::{Value, json};

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::{Result, Status};
use crate::object;
use crate::object::generate_name;

pub(crate) mod references;

/// The plugin's name.
pub(crate) const NAME: &str = "ServiceAccount";

const DEFAULT: &str = "default";
/// The prefix of the token volume's name.
const VOLUME: &str = "kube-api-access-";
const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const MIRROR: &str = "kubernetes.io/config.mirror";
const ENFORCE: &str = "kubernetes.io/enforce-mountable-secrets";
/// Token lifetime in seconds: one hour, plus seven seconds that mark the token as eligible for extension.
const TOKEN_SECONDS: i64 = 3607;
/// The mode of the files of projected volumes: `0644`.
const FILE_MODE: i64 = 0o644;

/// The `ServiceAccount` admission plugin. A new namespace's account may not exist yet: Kubernetes reads `default` from
/// etcd up to ten times, every 100 to 200 ms; here any such retry is up to the lookup.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServiceAccount {
    /// Generates the name of the token volume from a prefix.
    pub name: fn(&str) -> String,
}

impl Default for ServiceAccount {
    fn default() -> Self {
        Self {
            name: generate_name,
        }
    }
}

impl Plugin for ServiceAccount {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if request.operation != Operation::Create || !request.is_main_resource("", "pods") {
            return Ok(());
        }
        if unstructured::annotation(object, MIRROR).is_some() {
            return self.validate(request, Some(object), lookup);
        }
        let spec = unstructured::field_mut(object, "spec");
        if unstructured::text(&spec["serviceAccountName"]).is_empty() {
            unstructured::set(spec, "serviceAccountName", Some(DEFAULT.into()));
            unstructured::set(spec, "serviceAccount", Some(DEFAULT.into()));
        }
        let account = account_of(request, object, lookup)?;
        let spec = unstructured::field_mut(object, "spec");
        let automount = [&*spec, &*account].map(|of| of["automountServiceAccountToken"].as_bool());
        if automount.into_iter().flatten().next().unwrap_or(true) {
            self.mount(spec);
        }
        if unstructured::items(&spec["imagePullSecrets"]).is_empty() {
            let secrets = unstructured::items(&account["imagePullSecrets"]).iter();
            let secrets: Vec<Value> = secrets
                .map(|secret| json!({"name": unstructured::text(&secret["name"])}))
                .collect();
            let secrets = (!secrets.is_empty()).then(|| secrets.into());
            unstructured::set(spec, "imagePullSecrets", secrets);
        }
        self.validate(request, Some(object), lookup)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let Some(pod) = object.filter(|_| request.is_of("", "pods")) else {
            return Ok(());
        };
        let is_ephemeral = match (request.operation, request.subresource) {
            (Operation::Update, "ephemeralcontainers") => true,
            (Operation::Create, "" | "ephemeralcontainers") => false,
            _ => return Ok(()),
        };
        if !is_ephemeral && unstructured::annotation(pod, MIRROR).is_some() {
            let error = mirror_pod_error(pod);
            return error.map_or(Ok(()), |why| Err(request.forbidden(object, why)));
        }
        if unstructured::text(&pod["spec"]["serviceAccountName"]).is_empty() {
            let why = format!(
                "no service account specified for pod {}/{}",
                request.namespace,
                object::name(pod)
            );
            return Err(request.forbidden(object, why));
        }
        let account = account_of(request, pod, lookup)?;
        if !unstructured::annotation(&account, ENFORCE).is_some_and(unstructured::parse_bool) {
            return Ok(());
        }
        match limit(pod, &account, is_ephemeral) {
            // Kubernetes does not wrap this error in Forbidden, so it is a 500.
            Some(why) if is_ephemeral => Err(Status::failure(Reason::Unknown, why)),
            Some(why) => Err(request.forbidden(object, why)),
            None => Ok(()),
        }
    }
}

fn account_of(request: &Request<'_>, pod: &Value, lookup: &dyn Lookup) -> Result<Arc<Value>> {
    let name = unstructured::text(&pod["spec"]["serviceAccountName"]);
    let namespace = request.namespace;
    let found = lookup.get_shared("", "serviceaccounts", namespace, name);
    found.ok_or_else(|| {
        let missing = match &api::validate::name::path_segment(name, false)[..] {
            [] => Status::not_found("", "serviceaccount", name).to_string(),
            errors => format!("invalid resource name {name:?}: [{}]", errors.join(" ")),
        };
        let why = format!("error looking up service account {namespace}/{name}: {missing}");
        request.forbidden(Some(pod), why)
    })
}

impl ServiceAccount {
    /// Mounts the token in each container that has no mount at that path.
    fn mount(&self, spec: &mut Value) {
        let found = unstructured::items(&spec["volumes"])
            .iter()
            .map(|volume| unstructured::text(&volume["name"]))
            .find(|name| name.starts_with(VOLUME))
            .map(ToOwned::to_owned);
        let has_volume = found.is_some();
        let name = found.unwrap_or_else(|| (self.name)(VOLUME));
        let mut is_used = false;
        for field in ["initContainers", "containers"] {
            for container in unstructured::items_mut(spec, field) {
                let exists = unstructured::items(&container["volumeMounts"])
                    .iter()
                    .any(|mount| mount["mountPath"] == MOUNT_PATH);
                if exists {
                    continue;
                }
                let mount = json!({"name": &name, "readOnly": true, "mountPath": MOUNT_PATH});
                unstructured::list_mut(container, "volumeMounts").push(mount);
                is_used = true;
            }
        }
        if is_used && !has_volume {
            // `json!` would copy the subtree.
            let volume = Value::from_iter([("name", name.into()), ("projected", token_volume())]);
            unstructured::list_mut(spec, "volumes").push(volume);
        }
    }
}

/// Returns the projected volume with the token, the CA bundle and the namespace.
fn token_volume() -> Value {
    json!({
        "defaultMode": FILE_MODE,
        "sources": [
            {"serviceAccountToken": {"path": "token", "expirationSeconds": TOKEN_SECONDS}},
            {"configMap": {
                "name": "kube-root-ca.crt",
                "items": [{"key": "ca.crt", "path": "ca.crt"}],
            }},
            {"downwardAPI": {"items": [{
                "path": "namespace",
                "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"},
            }]}},
        ],
    })
}

/// Returns an error message if a mirror pod references a service account, a token or a Secret.
fn mirror_pod_error(pod: &Value) -> Option<&'static str> {
    let spec = &pod["spec"];
    if !unstructured::text(&spec["serviceAccountName"]).is_empty() {
        return Some("a mirror pod may not reference service accounts");
    }
    if references::has_secrets(spec) {
        return Some("a mirror pod may not reference secrets");
    }
    let volumes = unstructured::items(&spec["volumes"]).iter();
    let mut sources =
        volumes.flat_map(|volume| unstructured::items(&volume["projected"]["sources"]));
    let has_token = sources.any(|source| source["serviceAccountToken"].is_object());
    has_token.then_some("a mirror pod may not use ServiceAccountToken volume projections")
}

/// Enforces mountable secrets: reports the first Secret that the pod references and its service account does not list.
fn limit(pod: &Value, account: &Value, is_ephemeral: bool) -> Option<String> {
    let spec = &pod["spec"];
    let named = |field: &str| -> HashSet<&str> {
        let all = unstructured::items(&account[field]).iter();
        all.map(|secret| unstructured::text(&secret["name"]))
            .collect()
    };
    let mountable = named("secrets");
    let end = format!(
        "is not allowed because service account {} does not reference that",
        object::name(account)
    );
    if is_ephemeral {
        let within = &spec["ephemeralContainers"];
        return limit_containers(within, "ephemeral container", &mountable, &end);
    }
    let volumes = unstructured::items(&spec["volumes"])
        .iter()
        .filter(|volume| volume["secret"].is_object());
    let mut secrets = volumes.map(|volume| unstructured::text(&volume["secret"]["secretName"]));
    if let Some(secret) = secrets.find(|secret| !mountable.contains(secret)) {
        return Some(format!(
            "volume with secret.secretName=\"{secret}\" {end} secret"
        ));
    }
    for (field, description) in [
        ("initContainers", "init container"),
        ("containers", "container"),
    ] {
        if let Some(why) = limit_containers(&spec[field], description, &mountable, &end) {
            return Some(why);
        }
    }
    let pullable = named("imagePullSecrets");
    let refs = unstructured::items(&spec["imagePullSecrets"])
        .iter()
        .enumerate();
    let mut refs = refs.map(|(at, secret)| (at, unstructured::text(&secret["name"])));
    let (at, secret) = refs.find(|(_, secret)| !pullable.contains(secret))?;
    Some(format!(
        "imagePullSecrets[{at}].name=\"{secret}\" {end} imagePullSecret"
    ))
}

fn limit_containers(
    containers: &Value,
    description: &str,
    mountable: &HashSet<&str>,
    end: &str,
) -> Option<String> {
    for container in unstructured::items(containers) {
        let name = unstructured::text(&container["name"]);
        for env in unstructured::items(&container["env"]) {
            let key = &env["valueFrom"]["secretKeyRef"];
            let secret = unstructured::text(&key["name"]);
            if key.is_object() && !mountable.contains(secret) {
                let env = unstructured::text(&env["name"]);
                return Some(format!(
                    "{description} {name} with envVar {env} referencing secret.secretName=\"{secret}\" {end} \
                     secret"
                ));
            }
        }
        for from in unstructured::items(&container["envFrom"]) {
            let secret = unstructured::text(&from["secretRef"]["name"]);
            if from["secretRef"].is_object() && !mountable.contains(secret) {
                return Some(format!(
                    "{description} {name} with envFrom referencing secret.secretName=\"{secret}\" {end} secret"
                ));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests;
