//! The controller names that `--controllers` accepts, and the `kube-controller-manager` flags that have no effect.

use unenforced::Warnings;

use super::Flags;
use crate::volume_protection::attributes_class;
use crate::{
    attach_detach, bootstrap_signer, pod_certificate_cleaner, service_account_token, token_cleaner,
};

/// The controllers that `*` does not enable.
pub(super) const OFF_BY_DEFAULT: [&str; 2] = [bootstrap_signer::NAME, token_cleaner::NAME];

/// One controller here does the work of Kubernetes' three.
pub(super) const CSR: &str = "certificatesigningrequest-controller";
pub(crate) const CSR_APPROVING: &str = "certificatesigningrequest-approving-controller";
pub(crate) const CSR_SIGNING: &str = "certificatesigningrequest-signing-controller";
const CSR_CLEANER: &str = "certificatesigningrequest-cleaner-controller";
pub(super) const CSR_PARTS: [&str; 3] = [CSR_APPROVING, CSR_SIGNING, CSR_CLEANER];

/// The controllers that exist here, each with the older name that Kubernetes still takes.
#[rustfmt::skip]
pub(super) const IMPLEMENTED: [(&str, Option<&str>); 40] = [
    (CSR, None),
    (CSR_APPROVING, Some("csrapproving")),
    (CSR_CLEANER, Some("csrcleaner")),
    (CSR_SIGNING, Some("csrsigning")),
    (bootstrap_signer::NAME, Some("bootstrapsigner")),
    (service_account_token::NAME, Some("serviceaccount-token")),
    (token_cleaner::NAME, Some("tokencleaner")),
    (pod_certificate_cleaner::NAME, None),
    (crate::service_cidr::NAME, None),
    (crate::resource_claim::NAME, Some("resource-claim-controller")),
    (crate::device_taint_eviction::NAME, None),
    (attributes_class::NAME, None),
    (attach_detach::NAME, Some("attachdetach")),
    ("clusterrole-aggregation-controller", Some("clusterrole-aggregation")),
    ("cronjob-controller", Some("cronjob")),
    ("daemonset-controller", Some("daemonset")),
    ("deployment-controller", Some("deployment")),
    ("disruption-controller", Some("disruption")),
    ("endpoints-controller", Some("endpoint")),
    ("endpointslice-controller", Some("endpointslice")),
    ("endpointslice-mirroring-controller", Some("endpointslicemirroring")),
    ("ephemeral-volume-controller", Some("ephemeral-volume")),
    ("garbage-collector-controller", Some("garbagecollector")),
    ("horizontal-pod-autoscaler-controller", Some("horizontalpodautoscaling")),
    ("job-controller", Some("job")),
    ("namespace-controller", Some("namespace")),
    ("node-ipam-controller", Some("nodeipam")),
    ("node-lifecycle-controller", Some("nodelifecycle")),
    ("persistentvolume-binder-controller", Some("persistentvolume-binder")),
    ("persistentvolume-protection-controller", Some("pv-protection")),
    ("persistentvolumeclaim-protection-controller", Some("pvc-protection")),
    ("pod-garbage-collector-controller", Some("podgc")),
    ("replicaset-controller", Some("replicaset")),
    ("replicationcontroller-controller", Some("replicationcontroller")),
    ("resourcequota-controller", Some("resourcequota")),
    ("root-ca-certificate-publisher-controller", Some("root-ca-cert-publisher")),
    ("serviceaccount-controller", Some("serviceaccount")),
    ("statefulset-controller", Some("statefulset")),
    ("taint-eviction-controller", None),
    ("ttl-after-finished-controller", Some("ttl-after-finished")),
];

/// The current name of an implemented controller, given either of its names.
pub(super) fn canonical(name: &str) -> Option<&'static str> {
    let mut all = IMPLEMENTED.iter();
    let found = all.find(|(current, alias)| *current == name || *alias == Some(name));
    found.map(|(current, _)| *current)
}

/// Adds the warnings that depend on values and on other flags.
pub(crate) fn check(flags: &Flags, warnings: &mut Warnings) {
    for given in flags
        .controllers
        .iter()
        .filter(|name| !matches!(name.as_str(), "*" | ""))
    {
        let disabled = given.strip_prefix('-');
        let instead = match canonical(disabled.unwrap_or(given)) {
            None => "no such controller is implemented",
            Some(CSR_CLEANER) if disabled.is_some() && flags.is_enabled(CSR) => {
                "old CertificateSigningRequests are deleted as long as any are approved or signed"
            }
            Some(_) => continue,
        };
        warnings.add(format_args!("--controllers={given}"), instead);
    }
    if !flags.allocate_node_cidrs {
        warnings.add_given(
            "cluster-cidr node-cidr-mask-size node-cidr-mask-size-ipv4 node-cidr-mask-size-ipv6",
            "without --allocate-node-cidrs nodes get no pod CIDR",
        );
    } else if flags.cluster_cidr.is_empty() {
        warnings.add(
            "--allocate-node-cidrs",
            "without --cluster-cidr nodes get no pod CIDR",
        );
    }
    if flags.cluster_signing_cert_file.is_none() || flags.cluster_signing_key_file.is_none() {
        warnings.add_given(
            "cluster-signing-cert-file cluster-signing-key-file cluster-signing-duration",
            "CertificateSigningRequests are signed only with both a CA certificate and its key",
        );
    }
}
