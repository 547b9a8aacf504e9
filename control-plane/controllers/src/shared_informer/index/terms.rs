//! The terms under which an object is indexed.

use std::any::Any;
use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::sync::LazyLock;

use foldhash::quality::RandomState;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Service};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;

use crate::object::{Metadata, Object};
use crate::owner;
use crate::pod_summary::PodSummary;

/// What objects are looked up by. The first string of each but `Node` and `Volume` is a namespace.
#[derive(Clone, Copy, PartialEq, Hash)]
pub(super) enum Term<'a> {
    /// The controller's UID; `None` for an orphan.
    Controller(&'a str, Option<&'a str>),
    Label(&'a str, &'a str, &'a str),
    Node(&'a str),
    /// One label that a Service or a PDB requires; `None` if there is none.
    Selector(&'a str, Option<(&'a String, &'a String)>),
    /// A PVC that a pod or a PV refers to.
    Claim(&'a str, &'a str),
    /// A pod with a PVC.
    AnyClaim,
    /// A PV without a `claimRef`.
    NoClaim,
    /// A pod with a ResourceClaim.
    AnyDeviceClaim(&'a str),
    /// The `volumeName` of a PVC.
    Volume(&'a str),
    /// The name of a PVC up to its last hyphen, after which that of a StatefulSet has the ordinal.
    Stem(&'a str, &'a str),
}

impl Term<'_> {
    /// The index has only these, so a lookup checks what it finds.
    pub(super) fn digest(self) -> u64 {
        static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::default);
        HASHER.hash_one(self)
    }

    pub(super) fn is_of(self, object: &impl Object) -> bool {
        terms(object).any(|term| term == self)
    }
}

pub(super) fn terms<K: Object>(object: &K) -> impl Iterator<Item = Term<'_>> {
    terms_of(object.metadata(), object)
}

/// The labels that a Service or a PDB requires of its pods. `None` if it selects no pod.
pub(super) fn match_labels(any: &dyn Any) -> Option<&BTreeMap<String, String>> {
    static NO_LABELS: BTreeMap<String, String> = BTreeMap::new();
    if let Some(service) = any.downcast_ref::<Service>() {
        return service.spec.as_ref()?.selector.as_ref();
    }
    let budget = any.downcast_ref::<PodDisruptionBudget>()?;
    let selector = budget.spec.as_ref()?.selector.as_ref()?;
    Some(selector.match_labels.as_ref().unwrap_or(&NO_LABELS))
}

/// Not generic, so that it is compiled once.
fn terms_of<'a>(metadata: Metadata<'a>, any: &'a dyn Any) -> impl Iterator<Item = Term<'a>> {
    let namespace = metadata.namespace;
    let controller = owner::controller(metadata).map(|it| it.uid.as_str());
    let node = any
        .downcast_ref::<PodSummary>()
        .map(|pod| Term::Node(&pod.node));
    let selector = match_labels(any).map(|it| Term::Selector(namespace, it.last_key_value()));
    let labels = metadata.labels.iter();
    let labels = labels.map(move |(key, value)| Term::Label(namespace, key, value));
    let first = [
        Some(Term::Controller(namespace, controller)),
        node,
        selector,
    ];
    first
        .into_iter()
        .flatten()
        .chain(claim_terms(metadata, any))
        .chain(labels)
}

/// The terms that link pods, claims and volumes.
fn claim_terms<'a>(metadata: Metadata<'a>, any: &'a dyn Any) -> Vec<Term<'a>> {
    let namespace = metadata.namespace;
    let mut terms = Vec::new();
    if let Some(pod) = any.downcast_ref::<PodSummary>() {
        if !pod.claims.is_empty() {
            terms.push(Term::AnyClaim);
        }
        if !pod.device_claims().is_empty() {
            terms.push(Term::AnyDeviceClaim(namespace));
        }
        terms.extend(
            pod.claims
                .iter()
                .map(|it| Term::Claim(namespace, &it.claim_name)),
        );
    } else if let Some(claim) = any.downcast_ref::<PersistentVolumeClaim>() {
        let volume = claim.spec.as_ref().and_then(|it| it.volume_name.as_deref());
        terms.push(Term::Volume(volume.unwrap_or_default()));
        if let Some((stem, _)) = metadata.name.rsplit_once('-') {
            terms.push(Term::Stem(namespace, stem));
        }
    } else if let Some(volume) = any.downcast_ref::<PersistentVolume>() {
        terms.push(
            match volume.spec.as_ref().and_then(|it| it.claim_ref.as_ref()) {
                Some(claim) => Term::Claim(
                    claim.namespace.as_deref().unwrap_or_default(),
                    claim.name.as_deref().unwrap_or_default(),
                ),
                None => Term::NoClaim,
            },
        );
    }
    terms
}
