//! BackendTLSPolicies. A Service with an invalid one gets no requests, rather than plain ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use reconcile::informer::Key;

use super::{Builder, key, oldest_first};
use crate::backend_tls::BackendTls;
use crate::objects::gateway::BackendTlsPolicy;
use crate::objects::route::Route;
use crate::objects::{Object, Problem, Reference};
use crate::trust::CaBundle;

/// The reason of a backend's problem that the policy's status reports, and not the route's.
pub(super) const INVALID_POLICY: &str = "InvalidBackendTLSPolicy";

pub(crate) struct TlsPolicyOutcome {
    pub(crate) key: Key,
    pub(crate) object: Arc<Object<BackendTlsPolicy>>,
    /// Those with a route to one of its Services.
    pub(crate) gateways: BTreeSet<Key>,
    pub(crate) rejected: Option<Problem>,
    pub(crate) unresolved: Option<Problem>,
    tls: Option<BackendTls>,
}

impl<'a> Builder<'a> {
    pub(super) fn add_tls_policies(&mut self) {
        for (index, (policy, object)) in oldest_first(&self.snapshot.tls_policies)
            .into_iter()
            .enumerate()
        {
            let mut outcome = self.resolve_tls_policy(policy, object);
            for target in object
                .spec
                .target_refs
                .iter()
                .filter(|it| it.is("", "Service"))
            {
                let (section, older) = (
                    target.section_name.as_deref(),
                    self.tls_targets.entry(local(policy, target)).or_default(),
                );
                if older.iter().any(|it| it.0 == section) {
                    outcome.rejected = Some(Problem::new(
                        "Conflicted",
                        "An older policy has the same target",
                    ));
                }
                older.push((section, index));
                if outcome.rejected.is_none() {
                    outcome.rejected = self.missing_port(&local(policy, target), section);
                }
            }
            self.outcome.tls_policies.push(outcome);
        }
    }

    /// The TLS settings that a policy gives a Service's port.
    pub(super) fn policy_tls(
        &self,
        service: &Key,
        port: &str,
    ) -> Result<Option<BackendTls>, Problem> {
        let find = |section| {
            self.tls_targets
                .get(service)?
                .iter()
                .find(|it| it.0 == section)
        };
        let policy = find(Some(port))
            .or_else(|| find(None))
            .map(|it| &self.outcome.tls_policies[it.1]);
        // A policy whose section is misspelt may be meant for any port that has none.
        let mut targets = self.tls_targets.get(service).into_iter().flatten();
        if policy.is_none()
            && let Some(cause) = targets.find_map(|it| self.missing_port(service, it.0))
        {
            let message = format!("A BackendTLSPolicy is invalid: {}", cause.message);
            return Err(Problem::new(INVALID_POLICY, message));
        }
        let tls = policy.map(|it| {
            it.tls.clone().ok_or_else(|| {
                let cause = it
                    .unresolved
                    .as_ref()
                    .or(it.rejected.as_ref())
                    .map_or("", |it| &it.message);
                Problem::new(
                    INVALID_POLICY,
                    format!("BackendTLSPolicy {} is invalid: {cause}", it.key),
                )
            })
        });
        tls.transpose()
    }

    /// Records a Gateway as an ancestor of the policies of a route's Services.
    pub(super) fn add_ancestor(&mut self, gateway: &Key, route: &Route) {
        let backends = route.rules.iter().flatten().flat_map(|it| &it.backends);
        for (_, index) in backends
            .filter_map(|it| self.tls_targets.get(it.service.as_ref()?))
            .flatten()
        {
            self.outcome.tls_policies[*index]
                .gateways
                .insert(gateway.clone());
        }
    }

    /// The problem of a target whose Service exists, and has no port by the name of its section.
    fn missing_port(&self, service: &Key, section: Option<&str>) -> Option<Problem> {
        let (name, info) = (section?, self.snapshot.services.get(service)?);
        info.ports.iter().all(|it| it.name != name).then(|| {
            let message = format!(
                "Service {service} has no TCP port named {name:?}: correct or remove sectionName"
            );
            Problem::closing("TargetNotFound", message)
        })
    }

    fn resolve_tls_policy(
        &self,
        key: &Key,
        object: &'a Arc<Object<BackendTlsPolicy>>,
    ) -> TlsPolicyOutcome {
        let (validation, mut unresolved) = (&object.spec.validation, None);
        let resolved = validation
            .ca_certificate_refs
            .iter()
            .map(|it| self.ca(key, it));
        let mut trusted: Vec<_> = resolved
            .filter_map(|it| it.map_err(|it| unresolved = Some(it)).ok())
            .collect();
        trusted.extend((validation.well_known == "System").then(CaBundle::system));
        let rejected = if !object.spec.options.is_empty()
            || !["", "System"].contains(&&*validation.well_known)
        {
            Some(Problem::new(
                "Invalid",
                "Options, and well-known CAs other than System, are not supported",
            ))
        } else {
            trusted
                .is_empty()
                .then(|| Problem::new("NoValidCACertificate", "No CA certificate is valid"))
        };
        let names = validation
            .subject_alt_names
            .iter()
            .filter_map(|it| it["hostname"].as_str().or(it["uri"].as_str()));
        let tls = (rejected.is_none() && unresolved.is_none()).then(|| BackendTls {
            server_name: validation.hostname.clone(),
            sends_name: true,
            trusted,
            alternative_names: names.map(str::to_owned).collect(),
            ..BackendTls::default()
        });
        TlsPolicyOutcome {
            key: key.clone(),
            object: object.clone(),
            gateways: BTreeSet::new(),
            rejected,
            unresolved,
            tls,
        }
    }

    fn ca(&self, policy: &Key, reference: &Reference) -> Result<Arc<CaBundle>, Problem> {
        let (key, kind) = (local(policy, reference), &*reference.kind);
        let ca = match (&*reference.group, kind) {
            ("", "ConfigMap") => self
                .snapshot
                .config_maps
                .get(&key)
                .and_then(|it| it.ca.clone()),
            ("", "Secret") => self.snapshot.secrets.get(&key).and_then(|it| it.ca.clone()),
            _ => {
                return Err(Problem::new(
                    "InvalidKind",
                    format!("A CA must be in a ConfigMap or Secret, not a {kind}"),
                ));
            }
        };
        ca.ok_or_else(|| {
            Problem::new(
                "InvalidCACertificateRef",
                format!("{kind} {key} does not exist, or has no valid ca.crt"),
            )
        })
    }
}

fn local(policy: &Key, reference: &Reference) -> Key {
    key(
        &policy.namespace,
        reference.name.as_deref().unwrap_or_default(),
    )
}
