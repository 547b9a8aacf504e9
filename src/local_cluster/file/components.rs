//! Turns the fields of a `KubeletConfiguration` and a `KubeProxyConfiguration` into the flags that mean the same.

use super::flags::{Flags, Role};
use super::registration;
use super::warnings::Warnings;
use crate::state::document::item::{Content, Item, is_among};
use crate::state::document::problem::Result;

/// The kubelet's fields whose flag has the same words.
const KUBELET_FIELDS: &str = "address allowedUnsafeSysctls cgroupDriver cgroupRoot containerLogMaxFiles \
     containerLogMaxSize cpuManagerPolicy enforceNodeAllocatable evictionHard evictionMaxPodGracePeriod \
     evictionMinimumReclaim evictionPressureTransitionPeriod evictionSoft evictionSoftGracePeriod failSwapOn \
     featureGates healthzPort kubeReserved maxPods memoryManagerPolicy nodeStatusUpdateFrequency oomScoreAdj \
     podsPerCore port protectKernelDefaults readOnlyPort resolvConf seccompDefault serializeImagePulls \
     streamingConnectionIdleTimeout syncFrequency systemReserved tlsCertFile tlsCipherSuites tlsMinVersion \
     tlsPrivateKeyFile topologyManagerPolicy";
/// Its fields whose flag has another name.
const RENAMED_KUBELET_FIELDS: [(&str, &str); 12] = [
    ("authentication.anonymous.enabled", "anonymous-auth"),
    (
        "authentication.webhook.enabled",
        "authentication-token-webhook",
    ),
    ("authentication.x509.clientCAFile", "client-ca-file"),
    ("authorization.mode", "authorization-mode"),
    ("clusterDNS", "cluster-dns"),
    ("imageGCHighThresholdPercent", "image-gc-high-threshold"),
    ("imageGCLowThresholdPercent", "image-gc-low-threshold"),
    ("imageMinimumGCAge", "minimum-image-ttl-duration"),
    ("podPidsLimit", "pod-max-pids"),
    ("providerID", "provider-id"),
    ("serverTLSBootstrap", "rotate-server-certificates"),
    ("staticPodPath", "pod-manifest-path"),
];

pub(super) fn kubelet(field: &Item, flags: &mut Flags, warnings: &mut Warnings) -> Result<()> {
    let key = field.key.as_str();
    let section = format!("{key}.");
    if RENAMED_KUBELET_FIELDS
        .iter()
        .any(|(path, _)| path.starts_with(&section))
    {
        return field.entries()?.iter().try_for_each(|inner| {
            let path = format!("{section}{}", inner.key);
            kubelet(
                &Item::new(&path, inner.line, inner.content.clone()),
                flags,
                warnings,
            )
        });
    }
    if let Some((_, flag)) = RENAMED_KUBELET_FIELDS.iter().find(|(path, _)| *path == key) {
        return set(Role::Kubelet, flag, field, flags);
    }
    match key {
        "clusterDomain" => domain(field, warnings),
        "registerWithTaints" => registration::add_taints(field, flags),
        _ if is_among(key, KUBELET_FIELDS) => set(Role::Kubelet, &kebab_case(key), field, flags),
        _ => warnings.ignore(field, "a cluster file cannot set this for the kubelet"),
    }
}

pub(super) fn proxy(field: &Item, flags: &mut Flags, warnings: &mut Warnings) -> Result<()> {
    match field.key.as_str() {
        "mode" => proxy_mode(field, flags, warnings),
        "nodePortAddresses" => set(Role::Proxy, "nodeport-addresses", field, flags),
        key @ ("healthzBindAddress" | "metricsBindAddress" | "masqueradeAll") => {
            set(Role::Proxy, &kebab_case(key), field, flags)
        }
        "iptables" | "nftables" => field
            .entries()?
            .iter()
            .try_for_each(|it| proxy(it, flags, warnings)),
        _ => warnings.ignore(field, "Pintle's kube-proxy has no such setting"),
    }
}

pub(super) fn proxy_mode(field: &Item, flags: &mut Flags, warnings: &mut Warnings) -> Result<()> {
    match field.one_of("nftables iptables ipvs none")? {
        "none" => flags.add(Role::Pintle, "disable", "kube-proxy", field),
        "nftables" => {}
        mode => warnings.ignore(
            field,
            format_args!("Services work through nftables, not {mode}"),
        )?,
    }
    Ok(())
}

pub(super) fn domain(field: &Item, warnings: &mut Warnings) -> Result<()> {
    if field.text()? == "cluster.local" {
        return Ok(());
    }
    warnings.ignore(field, "the cluster's domain is cluster.local")
}

/// As in a merge patch, a mapping adds to the earlier one, null removes the value, and all else replaces it.
fn set(role: Role, name: &str, field: &Item, flags: &mut Flags) -> Result<()> {
    let mut parts: Vec<String> = Vec::new();
    match &field.content {
        Content::Null => {}
        Content::Map(entries) => {
            let is_threshold = matches!(name, "eviction-hard" | "eviction-soft");
            let separator = if is_threshold { '<' } else { '=' };
            parts.extend(flags.get(role, name).map(|it| it.value().to_owned()));
            for entry in entries {
                parts.push(format!("{}{separator}{}", entry.key, entry.text()?));
            }
        }
        Content::List(items) => parts = items.iter().map(Item::parse).collect::<Result<_>>()?,
        _ => match field.boolean() {
            Ok(is_on) => parts.push(is_on.to_string()),
            Err(_) => parts.push(field.parse()?),
        },
    }
    flags.remove(role, name);
    if !parts.is_empty() {
        flags.add(role, name, &parts.join(","), field);
    }
    Ok(())
}

fn kebab_case(field: &str) -> String {
    let mut flag = String::new();
    for letter in field.chars() {
        if letter.is_ascii_uppercase() {
            flag.push('-');
        }
        flag.push(letter.to_ascii_lowercase());
    }
    flag
}
