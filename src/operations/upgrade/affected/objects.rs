//! The objects of the cluster that a new default affects, apart from the gateway's.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use addons::{local_volume, switches};
use api::balancer::{self, SOURCE_RANGES};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kube::Client;
use reconcile::Error;
use reconcile::call::{self, array, text};
use serde_json::Value;

use super::super::settings::Settings;
use super::Affected;
use crate::state::settings::addons::gave_sparse_images;

const FORGED_SOURCES: &str = "pintle.io/allow-forged-sources";

/// What the checks read.
#[derive(Default)]
pub(super) struct Objects {
    namespaces: Vec<Value>,
    /// Those that have not ended, and one for each CronJob.
    pods: Vec<Value>,
    services: Vec<Value>,
    policies: Vec<Value>,
    classes: Vec<Value>,
    /// Those that the pods' variables come from.
    secrets: Vec<Value>,
    /// The data of the add-ons' ConfigMap.
    addons: Value,
}

impl Objects {
    pub(super) async fn list(client: &Client) -> Result<Self, Error> {
        // `--runtime-config` may have turned a kind off.
        let list = async |path: &str| match call::list(client, path).await {
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            listed => listed,
        };
        let mut pods = list("/api/v1/pods").await?;
        pods.retain(|it| !matches!(text(it, "/status/phase"), "Succeeded" | "Failed"));
        pods.iter_mut().for_each(|it| it["kind"] = "Pod".into());
        for mut job in list("/apis/batch/v1/cronjobs").await? {
            job["spec"] = job["spec"]["jobTemplate"]["spec"]["template"]["spec"].take();
            job["kind"] = "CronJob".into();
            pods.push(job);
        }
        let of_pod =
            |pod| variable_sources(pod).map(|(name, _)| (text(pod, "/metadata/namespace"), name));
        let mut secrets = Vec::new();
        for (namespace, name) in BTreeSet::from_iter(pods.iter().flat_map(of_pod)) {
            let all = format!("/api/v1/namespaces/{namespace}/secrets");
            secrets.extend(call::find(client, &all, name).await?);
        }
        let addons = call::find(
            client,
            "/api/v1/namespaces/kube-system/configmaps",
            switches::NAME,
        )
        .await?;
        Ok(Self {
            namespaces: list("/api/v1/namespaces").await?,
            pods,
            services: list("/api/v1/services").await?,
            policies: list("/apis/networking.k8s.io/v1/networkpolicies").await?,
            classes: list("/apis/storage.k8s.io/v1/storageclasses").await?,
            secrets,
            addons: addons.unwrap_or_default()["data"].take(),
        })
    }

    pub(super) fn has_policies(&self) -> bool {
        !self.policies.is_empty()
    }

    pub(super) fn affected(&self, data_dir: &Path, settings: &Settings) -> Vec<Affected> {
        let is_off = |addon: &str| self.addons[addon] == "disabled";
        let begins_to_enforce = is_off("network-policy")
            && !is_off("pod-network")
            && !settings.switches("network-policy");
        let mut found = Vec::new();
        if begins_to_enforce {
            found.extend(self.policies.iter().map(|it| Affected::new(
                subject("NetworkPolicy", it),
                "it has had no effect in this imported or early cluster, and is enforced",
                "Check that it admits what must pass, or give the servers --disable network-policy.",
            )));
        }
        if self.has_policies() && (begins_to_enforce || !is_off("network-policy")) {
            found.extend(self.pods.iter().filter_map(|it| self.routing(it)));
        }
        if gave_sparse_images(data_dir) {
            found.extend(self.classes.iter().filter_map(untyped_class));
        }
        found.extend(self.pods.iter().flat_map(|it| self.binary_variables(it)));
        found.extend(self.pods.iter().flat_map(unconfined));
        found.extend(self.services.iter().filter_map(source_ranges));
        found.extend(self.services.iter().filter_map(cloud_annotation));
        found.extend(self.services.iter().filter_map(external_ips));
        found.extend(self.services.iter().flat_map(|it| self.shared_ports(it)));
        found
    }

    /// Only a pod that may change its network can route.
    fn routing(&self, pod: &Value) -> Option<Affected> {
        let namespace = text(pod, "/metadata/namespace");
        let mut namespaces = self.namespaces.iter().map(|it| &it["metadata"]);
        let is_exempt =
            namespaces.any(|it| it["name"] == namespace && it["labels"][FORGED_SOURCES] == "true");
        let may_route = containers(pod).any(|it| is_privileged(it) || adds(it, "NET_ADMIN"));
        (may_route && !is_exempt && pod["spec"]["hostNetwork"] != true).then(|| Affected::new(
            subject(text(pod, "/kind"), pod),
            "it can send only from its own address, which matters if it routes for others without masquerading",
            format!("kubectl label namespace {namespace} {FORGED_SOURCES}=true"),
        ))
    }

    fn binary_variables(&self, pod: &Value) -> Vec<Affected> {
        let is_binary = |value: &Value| {
            let bytes = BASE64_STANDARD.decode(value.as_str().unwrap_or_default());
            bytes.is_ok_and(|it| str::from_utf8(&it).is_err())
        };
        let has_binary = |(name, key): &(&str, Option<&str>)| {
            let mut secrets = self.secrets.iter();
            let secret = secrets.find(|it| {
                it["metadata"]["name"] == *name
                    && it["metadata"]["namespace"] == pod["metadata"]["namespace"]
            });
            let mut data = secret
                .and_then(|it| it["data"].as_object())
                .into_iter()
                .flatten();
            data.any(|(name, value)| key.is_none_or(|key| key == name) && is_binary(value))
        };
        let names = BTreeSet::from_iter(variable_sources(pod).filter(has_binary).map(|it| it.0));
        let affected = |name| {
            Affected::new(
                subject(text(pod, "/kind"), pod),
                format!(
                    "a variable from the Secret {name} is not UTF-8, and gets its true bytes in place of U+FFFD"
                ),
                "Re-encrypt what the altered value protects, or put that value into the Secret. Recreate the pod after the upgrade.",
            )
        };
        names.into_iter().map(affected).collect()
    }

    fn shared_ports(&self, service: &Value) -> Vec<Affected> {
        let is_taken = |port: &Value| {
            let mut own = array(service, "/spec/ports").iter();
            port["hostPort"].is_number()
                && own.any(|it| {
                    it["nodePort"] == port["hostPort"] && it["protocol"] == port["protocol"]
                })
        };
        let affected = |pod: &Value| {
            let port = containers(pod)
                .flat_map(|it| array(it, "/ports"))
                .find(|it| is_taken(it))?;
            Some(Affected::new(
                subject("Service", service),
                format!(
                    "its node port {} stays with {} on that pod's node",
                    port["hostPort"],
                    subject(text(pod, "/kind"), pod)
                ),
                "Give one of them another port.",
            ))
        };
        self.pods.iter().filter_map(affected).collect()
    }
}

fn untyped_class(class: &Value) -> Option<Affected> {
    let is_affected =
        class["provisioner"] == local_volume::PROVISIONER && class["parameters"]["type"].is_null();
    is_affected.then(|| {
        Affected::new(
            subject("StorageClass", class),
            "new claims get directories, whose size is not enforced, in place of sparse images",
            "For enforced sizes, create the class again with the parameter `type: image`.",
        )
    })
}

/// The containers that need what AppArmor's default profile denies, as far as their capabilities tell.
fn unconfined(pod: &Value) -> Vec<Affected> {
    let has_profile = |it: &Value| !it["securityContext"]["appArmorProfile"].is_null();
    let is_affected = |it: &&Value| {
        let annotation = format!(
            "container.apparmor.security.beta.kubernetes.io/{}",
            text(it, "/name")
        );
        let is_named = has_profile(it)
            || has_profile(&pod["spec"])
            || !pod["metadata"]["annotations"][annotation].is_null();
        let reaches_host =
            pod["spec"]["hostPID"] == true && (adds(it, "SYS_PTRACE") || adds(it, "KILL"));
        !is_named && !is_privileged(it) && (adds(it, "SYS_ADMIN") || reaches_host)
    };
    let affected = |container: &Value| {
        Affected::new(
            subject(text(pod, "/kind"), pod),
            format!(
                "on a node with AppArmor, its container {} can no longer mount, or trace the host's processes",
                text(container, "/name")
            ),
            "If it has to, set its securityContext.appArmorProfile.type to Unconfined.",
        )
    };
    containers(pod).filter(is_affected).map(affected).collect()
}

fn source_ranges(service: &Value) -> Option<Affected> {
    let spec = &service["spec"];
    if spec["type"] != "LoadBalancer" || !spec["loadBalancerClass"].is_null() {
        return None;
    }
    let has_node_port = array(spec, "/ports")
        .iter()
        .any(|it| it["nodePort"].is_number());
    let change = match array(spec, "/loadBalancerSourceRanges").is_empty() {
        false if has_node_port => "its loadBalancerSourceRanges cover its node ports too",
        true if service["metadata"]["annotations"][SOURCE_RANGES].is_string() => {
            "the source ranges of its annotation are enforced"
        }
        _ => return None,
    };
    Some(Affected::new(
        subject("Service", service),
        change,
        "List every client and proxy that uses it in its source ranges.",
    ))
}

fn cloud_annotation(service: &Value) -> Option<Affected> {
    let spec = &service["spec"];
    let is_own = spec["type"] == "LoadBalancer" && spec["loadBalancerClass"].is_null();
    let mut annotations = service["metadata"]["annotations"]
        .as_object()
        .filter(|_| is_own)?
        .iter();
    annotations.find_map(|(key, value)| {
        let change = match value.as_str()? {
            value if balancer::closes_service(key, value) => {
                "it gets no address, because an annotation for a cloud keeps clients out"
            }
            value if balancer::is_internal(key, value) => {
                "it loses any public address, because it is annotated as internal"
            }
            _ => return None,
        };
        Some(Affected::new(
            subject("Service", service),
            change,
            format!("Replace the annotation {key} with loadBalancerSourceRanges."),
        ))
    })
}

fn external_ips(service: &Value) -> Option<Affected> {
    (!array(service, "/spec/externalIPs").is_empty()).then(|| Affected::new(
        subject("Service", service),
        "it keeps its externalIPs, but only an administrator can add one, or create the Service again",
        "Give others who manage it the verb `use` on externalips.pintle.io, by a ClusterRoleBinding.",
    ))
}

/// The names of the Secrets that a pod's variables come from, with the key unless all are taken.
fn variable_sources(pod: &Value) -> impl Iterator<Item = (&str, Option<&str>)> {
    let references = containers(pod).flat_map(|container| {
        let single = array(container, "/env")
            .iter()
            .map(|it| &it["valueFrom"]["secretKeyRef"]);
        single.chain(
            array(container, "/envFrom")
                .iter()
                .map(|it| &it["secretRef"]),
        )
    });
    references.filter_map(|it| Some((it["name"].as_str()?, it["key"].as_str())))
}

fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    array(pod, "/spec/initContainers")
        .iter()
        .chain(array(pod, "/spec/containers"))
}

fn is_privileged(container: &Value) -> bool {
    container["securityContext"]["privileged"] == true
}

fn adds(container: &Value, capability: &str) -> bool {
    let added = array(container, "/securityContext/capabilities/add").iter();
    let mut added = added.filter_map(Value::as_str).map(str::to_uppercase);
    added.any(|it| it == "ALL" || it.trim_start_matches("CAP_") == capability)
}

fn subject(kind: &str, object: &Value) -> String {
    match (
        text(object, "/metadata/namespace"),
        text(object, "/metadata/name"),
    ) {
        ("", name) => format!("{kind} {name}"),
        (namespace, name) => format!("{kind} {namespace}/{name}"),
    }
}
