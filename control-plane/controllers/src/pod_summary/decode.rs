//! Decodes a pod's summary from its JSON in one pass, which skips all other fields without allocating.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Affinity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use reconcile::decode;
use serde::Deserialize;
use serde_json::Result;
use serde_json::value::RawValue;

use super::{
    Annotations, ClaimVolume, Condition, DeviceClaim, DeviceClaims, Disruption, PodSummary,
    Restarts,
};
use crate::intern::{Interned, Interner};

pub(super) fn summary(json: &str, interner: &Interner) -> Result<PodSummary> {
    let pod: Pod<'_> = serde_json::from_str(json)?;
    let metadata = pod.metadata.unwrap_or_default();
    let (spec, status) = (pod.spec.unwrap_or_default(), pod.status.unwrap_or_default());
    let name = metadata.name.unwrap_or_default();
    let node = interner.get::<String>(spec.node_name)?;
    let containers = spec.containers.iter().flatten().chain(spec.sidecars());
    let ports = containers
        .filter(|it| it.ports.is_some())
        .map(|it| interner.get(it.ports));
    let ips = status.pod_ips.iter().flatten();
    let mut summary = PodSummary {
        claims: spec.claims(&name, interner)?,
        device_claims: device_claims(&spec, &status),
        required_node: required_node(spec.affinity.filter(|_| node.is_empty()))?,
        namespace: interner.get(metadata.namespace)?,
        name,
        uid: metadata.uid.unwrap_or_default(),
        resource_version: metadata.resource_version.unwrap_or_default(),
        generation: metadata.generation,
        creation_timestamp: time(metadata.creation_timestamp)?,
        deletion_timestamp: time(metadata.deletion_timestamp)?,
        deletion_grace_period_seconds: metadata.deletion_grace_period_seconds.unwrap_or_default(),
        is_deletion_assumed: false,
        labels: interner.get(metadata.labels)?,
        annotations: metadata.annotations.unwrap_or_default().parse(),
        owners: interner.get(metadata.owner_references)?,
        finalizers: interner.get(metadata.finalizers)?,
        node,
        hostname: spec.hostname.as_deref().unwrap_or_default().into(),
        subdomain: interner.get(spec.subdomain)?,
        tolerations: interner.get(spec.tolerations)?,
        ports: ports.collect::<Result<_>>()?,
        phase: interner.get(status.phase)?,
        is_evicted: status.reason.as_deref() == Some("Evicted"),
        ips: ips.filter_map(|it| it.ip.as_ref()?.parse().ok()).collect(),
        conditions: status.conditions(interner)?,
        readiness_changed: None,
        disruption: None,
        restarts: status.restarts(&spec),
        failed_containers: status.failed_containers(),
        finished_at: status.finished_at()?,
    };
    let find = |type_: &str| {
        let mut all = summary
            .conditions
            .iter()
            .zip(status.conditions.iter().flatten());
        all.find(|it| it.0.type_ == type_)
    };
    summary.readiness_changed = time(find("Ready").and_then(|it| it.1.last_transition_time))?;
    if let Some((_, target)) = find("DisruptionTarget").filter(|it| it.0.status == "True") {
        summary.disruption = Some(Box::new(Disruption {
            reason: interner.get(target.reason)?,
            since: time(target.last_transition_time)?,
        }));
    }
    Ok(summary)
}

/// A field that is interned, or decoded only if it is needed.
type Raw<'a> = Option<&'a RawValue>;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct Pod<'a> {
    metadata: Option<ObjectMeta<'a>>,
    spec: Option<PodSpec<'a>>,
    status: Option<PodStatus<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct ObjectMeta<'a> {
    namespace: Raw<'a>,
    name: Option<String>,
    uid: Option<String>,
    resource_version: Option<String>,
    generation: Option<i64>,
    creation_timestamp: Raw<'a>,
    deletion_timestamp: Raw<'a>,
    deletion_grace_period_seconds: Option<i64>,
    labels: Raw<'a>,
    annotations: Option<AnnotationTexts>,
    owner_references: Raw<'a>,
    finalizers: Raw<'a>,
}

#[derive(Default, Deserialize)]
struct AnnotationTexts {
    #[serde(rename = "controller.kubernetes.io/pod-deletion-cost")]
    deletion_cost: Option<String>,
    #[serde(rename = "batch.kubernetes.io/job-completion-index")]
    completion_index: Option<String>,
    #[serde(rename = "batch.kubernetes.io/job-index-failure-count")]
    failures: Option<String>,
    #[serde(rename = "batch.kubernetes.io/job-index-ignored-failure-count")]
    ignored_failures: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct PodSpec<'a> {
    node_name: Raw<'a>,
    affinity: Raw<'a>,
    hostname: Option<String>,
    subdomain: Raw<'a>,
    tolerations: Raw<'a>,
    containers: Option<Vec<Container<'a>>>,
    init_containers: Option<Vec<Container<'a>>>,
    volumes: Option<Vec<Volume<'a>>>,
    resource_claims: Option<Vec<DeviceClaim>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct PodStatus<'a> {
    phase: Raw<'a>,
    reason: Option<String>,
    #[serde(rename = "podIPs")]
    pod_ips: Option<Vec<PodIp>>,
    conditions: Option<Vec<PodCondition<'a>>>,
    container_statuses: Option<Vec<ContainerStatus<'a>>>,
    init_container_statuses: Option<Vec<ContainerStatus<'a>>>,
    resource_claim_statuses: Option<Vec<DeviceClaim>>,
    extended_resource_claim_status: Option<DeviceClaim>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct Container<'a> {
    name: Option<String>,
    restart_policy: Option<String>,
    ports: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct Volume<'a> {
    name: Raw<'a>,
    persistent_volume_claim: Option<ClaimSource>,
    ephemeral: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClaimSource {
    claim_name: Option<String>,
}

#[derive(Deserialize)]
struct PodIp {
    ip: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct PodCondition<'a> {
    r#type: Raw<'a>,
    status: Raw<'a>,
    reason: Raw<'a>,
    last_transition_time: Raw<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct ContainerStatus<'a> {
    name: Option<String>,
    restart_count: Option<i32>,
    state: Option<ContainerState<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct ContainerState<'a> {
    terminated: Option<Terminated<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "'de: 'a")]
struct Terminated<'a> {
    exit_code: Option<i32>,
    finished_at: Raw<'a>,
}

impl AnnotationTexts {
    fn parse(self) -> Annotations {
        let number = |text: Option<String>| text?.parse::<i32>().ok();
        let or_zero = |text| number(text).unwrap_or_default();
        Annotations {
            deletion_cost: or_zero(self.deletion_cost),
            completion_index: number(self.completion_index).filter(|index| *index >= 0),
            index_failures: (or_zero(self.failures), or_zero(self.ignored_failures)),
        }
    }
}

impl<'a> PodSpec<'a> {
    fn sidecars(&self) -> impl Iterator<Item = &Container<'a>> {
        let init_containers = self.init_containers.iter().flatten();
        init_containers.filter(|it| it.restart_policy.as_deref() == Some("Always"))
    }

    fn claims(&self, pod: &str, interner: &Interner) -> Result<Box<[ClaimVolume]>> {
        let volumes = self.volumes.iter().flatten();
        let volumes =
            volumes.filter(|it| it.persistent_volume_claim.is_some() || it.ephemeral.is_some());
        let claims = volumes.map(|volume| {
            let name = interner.get::<String>(volume.name)?;
            let (claim_name, ephemeral) = match &volume.persistent_volume_claim {
                Some(source) => (source.claim_name.clone().unwrap_or_default(), None),
                None => (
                    format!("{pod}-{}", *name),
                    Some(interner.get(volume.ephemeral)?),
                ),
            };
            Ok(ClaimVolume {
                name,
                claim_name,
                ephemeral,
            })
        });
        claims.collect()
    }
}

impl<'a> PodStatus<'a> {
    fn conditions(&self, interner: &Interner) -> Result<Interned<Box<[Condition]>>> {
        let conditions = self.conditions.iter().flatten();
        let pairs: Vec<_> = conditions.map(|it| [it.r#type, it.status]).collect();
        let json = serde_json::to_string(&pairs)?;
        interner.get_or_insert(&json, || {
            let pairs: Vec<[Option<String>; 2]> = serde_json::from_str(&json)?;
            let conditions = pairs.into_iter().map(|[type_, status]| Condition {
                type_: type_.unwrap_or_default(),
                status: status.unwrap_or_default(),
            });
            Ok(conditions.collect())
        })
    }

    /// The statuses of the containers, and then of the init containers.
    fn all_containers(&self) -> impl Iterator<Item = &ContainerStatus<'a>> {
        self.container_statuses
            .iter()
            .chain(&self.init_container_statuses)
            .flatten()
    }

    fn restarts(&self, spec: &PodSpec<'_>) -> Restarts {
        let count = |status: &ContainerStatus<'_>| status.restart_count.unwrap_or_default();
        let containers = self.container_statuses.iter().flatten();
        let restarted = self
            .init_container_statuses
            .iter()
            .flatten()
            .filter(|it| count(it) > 0);
        let sidecars = restarted.filter(|status| spec.sidecars().any(|it| it.name == status.name));
        Restarts {
            max_of_containers: containers.map(count).max().unwrap_or_default(),
            max_of_sidecars: sidecars.map(count).max().unwrap_or_default(),
            total: self
                .all_containers()
                .map(count)
                .fold(0, i32::saturating_add),
        }
    }

    fn failed_containers(&self) -> Box<[(String, i32)]> {
        let failed = self.all_containers().filter_map(|it| {
            let code = it.terminated()?.exit_code.filter(|code| *code != 0)?;
            Some((it.name.clone().unwrap_or_default(), code))
        });
        failed.collect()
    }

    fn finished_at(&self) -> Result<Option<Timestamp>> {
        let mut last = None;
        for container in self.container_statuses.iter().flatten() {
            match time(container.terminated().and_then(|it| it.finished_at))? {
                None => return Ok(None),
                finished => last = last.max(finished),
            }
        }
        Ok(last)
    }
}

impl<'a> ContainerStatus<'a> {
    fn terminated(&self) -> Option<&Terminated<'a>> {
        self.state.as_ref()?.terminated.as_ref()
    }
}

fn device_claims(spec: &PodSpec<'_>, status: &PodStatus<'_>) -> Option<Box<DeviceClaims>> {
    let statuses = status.resource_claim_statuses.iter().flatten();
    let generated: BTreeMap<_, _> = statuses.map(|it| (it.name.as_str(), it)).collect();
    let mut entries = spec.resource_claims.clone().unwrap_or_default();
    for entry in entries.iter_mut().filter(|it| it.template.is_some()) {
        match generated
            .get(entry.name.as_str())
            .map(|it| it.claim.clone())
        {
            Some(None) => entry.template = None,
            claim => entry.claim = claim.flatten(),
        }
    }
    entries.extend(status.extended_resource_claim_status.clone());
    (!entries.is_empty()).then(|| Box::new(DeviceClaims(entries.into())))
}

fn time(field: Raw<'_>) -> Result<Option<Timestamp>> {
    let time = field.map(|it| decode::object::<Time>(it.get()));
    Ok(time.transpose()?.map(|it| it.0))
}

fn required_node(affinity: Raw<'_>) -> Result<Option<Box<str>>> {
    let affinity = affinity
        .map(|it| decode::object::<Affinity>(it.get()))
        .transpose()?;
    let required = affinity.and_then(|it| {
        it.node_affinity?
            .required_during_scheduling_ignored_during_execution
    });
    let terms = required.iter().flat_map(|it| &it.node_selector_terms);
    let mut fields = terms.flat_map(|term| term.match_fields.iter().flatten());
    let name = fields.find(|field| field.key == "metadata.name" && field.operator == "In");
    Ok(name.and_then(|it| Some(it.values.as_ref()?.first()?.as_str().into())))
}
