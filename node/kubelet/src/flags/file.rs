//! The `KubeletConfiguration` file. Fields that this kubelet does not implement produce warnings.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use api::quantity::Quantity;
use k8s_openapi::api::core::v1::Taint;
use reconcile::config_file::{self, Parsed};
use reconcile::process::Failure;
use serde::Deserialize;
use unenforced::Warnings;

use super::{ignored, set};
use crate::base::config::Config;

/// The implemented fields of a `KubeletConfiguration`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct File {
    /// The socket of the container runtime.
    pub container_runtime_endpoint: Option<String>,
    #[serde(rename = "clusterDNS")]
    cluster_dns: Option<Vec<String>>,
    cluster_domain: Option<String>,
    static_pod_path: Option<PathBuf>,
    resolv_conf: Option<PathBuf>,
    pod_logs_dir: Option<PathBuf>,
    pub(crate) logging: Option<telemetry::log::Logging>,
    max_pods: Option<u32>,
    pub(super) eviction_hard: Option<BTreeMap<String, String>>,
    pub(super) eviction_soft: Option<BTreeMap<String, String>>,
    pub(super) eviction_soft_grace_period: Option<BTreeMap<String, String>>,
    pub(super) eviction_minimum_reclaim: Option<BTreeMap<String, String>>,
    pub(super) eviction_max_pod_grace_period: Option<i32>,
    pub(super) eviction_pressure_transition_period: Option<String>,
    pub(super) merge_default_eviction_settings: Option<bool>,
    #[serde(rename = "imageGCHighThresholdPercent")]
    pub(super) image_gc_high_threshold_percent: Option<u8>,
    #[serde(rename = "imageGCLowThresholdPercent")]
    pub(super) image_gc_low_threshold_percent: Option<u8>,
    #[serde(rename = "imageMinimumGCAge")]
    pub(super) image_minimum_gc_age: Option<String>,
    #[serde(rename = "imageMaximumGCAge")]
    pub(super) image_maximum_gc_age: Option<String>,
    pub(super) container_log_max_size: Option<String>,
    pub(super) container_log_max_files: Option<usize>,
    pub(super) container_log_monitor_interval: Option<String>,
    pub(super) allowed_unsafe_sysctls: Option<Vec<String>>,
    #[serde(rename = "providerID")]
    pub(super) provider_id: Option<String>,
    #[serde(rename = "serverTLSBootstrap")]
    pub(super) server_tls_bootstrap: Option<bool>,
    seccomp_default: Option<bool>,
    register_node: Option<bool>,
    register_with_taints: Option<Vec<Taint>>,
    #[serde(rename = "podCIDR")]
    pod_cidr: Option<String>,
    cgroup_root: Option<String>,
    #[serde(rename = "cgroupsPerQOS")]
    cgroups_per_qos: Option<bool>,
    address: Option<IpAddr>,
    port: Option<u16>,
    healthz_port: Option<u16>,
    tls_cert_file: Option<PathBuf>,
    tls_private_key_file: Option<PathBuf>,
    pub(crate) rotate_certificates: Option<bool>,
    pub(crate) pod_pids_limit: Option<i64>,
    pub(crate) oom_score_adj: Option<i32>,
    pub(crate) tls_min_version: Option<String>,
    pub(crate) tls_cipher_suites: Option<Vec<String>>,
    pub(crate) streaming_connection_idle_timeout: Option<String>,
    pub(crate) protect_kernel_defaults: Option<bool>,
    pub(super) enable_server: Option<bool>,
    pub(super) enable_debugging_handlers: Option<bool>,
    pub(super) enable_system_log_handler: Option<bool>,
    authentication: Authentication,
    node_status_update_frequency: Option<String>,
    node_status_report_frequency: Option<String>,
    node_lease_duration_seconds: Option<u64>,
    system_reserved: BTreeMap<String, String>,
    kube_reserved: BTreeMap<String, String>,
    crash_loop_back_off: CrashLoopBackOff,
    /// About the fields that have no effect.
    #[serde(skip)]
    pub(crate) warnings: Warnings,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct CrashLoopBackOff {
    max_container_restart_period: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Authentication {
    anonymous: Anonymous,
    x509: X509,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Anonymous {
    enabled: Option<bool>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct X509 {
    #[serde(rename = "clientCAFile")]
    client_ca_file: Option<PathBuf>,
}

impl File {
    /// Reads and parses a config file.
    ///
    /// # Errors
    ///
    /// If the file is unreadable or no valid `KubeletConfiguration`. The message names the file.
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        Self::parse(path).map_err(|error| format!("{}: {error}", path.display()).into())
    }

    fn parse(path: &Path) -> Result<Self, Failure> {
        let bytes = std::fs::File::open(path).and_then(osutil::fs::read_settings)?;
        let Parsed::<Self> { mut file, tree } =
            config_file::parse_kind(&bytes, "KubeletConfiguration")?;
        file.warnings = file.check(&tree);
        Ok(file)
    }

    /// Finds the fields of `tree` that are not read, and the values that [`Self::apply`] skips.
    fn check(&self, tree: &serde_json::Value) -> Warnings {
        let mut warnings = Warnings::default();
        warnings.add_fields::<Self>("", tree, ignored::FIELDS);
        for (field, reserved) in [
            ("systemReserved", &self.system_reserved),
            ("kubeReserved", &self.kube_reserved),
        ] {
            ignored::reservations(
                reserved,
                |name| format!("config field {field}.{name}"),
                &mut warnings,
            );
        }
        for (field, text) in [
            (
                "nodeStatusUpdateFrequency",
                &self.node_status_update_frequency,
            ),
            (
                "nodeStatusReportFrequency",
                &self.node_status_report_frequency,
            ),
            (
                "crashLoopBackOff.maxContainerRestartPeriod",
                &self.crash_loop_back_off.max_container_restart_period,
            ),
        ] {
            if let Some(Err(error)) = text.as_deref().map(duration) {
                warnings.add_field(field, format_args!("{error}; the default is used"));
            }
        }
        let half = match (&self.tls_cert_file, &self.tls_private_key_file) {
            (Some(_), None) => "tlsCertFile",
            (None, Some(_)) => "tlsPrivateKeyFile",
            _ => return warnings,
        };
        warnings.add_field(
            half,
            "tlsCertFile and tlsPrivateKeyFile must be set together",
        );
        warnings
    }

    /// Applies the file's fields to `config`.
    pub(super) fn apply(&self, config: &mut Config) {
        set(&mut config.cluster_dns, self.cluster_dns.as_ref());
        set(&mut config.cluster_domain, self.cluster_domain.as_ref());
        set(&mut config.resolv_conf, self.resolv_conf.as_ref());
        set(&mut config.pod_logs_dir, self.pod_logs_dir.as_ref());
        set(&mut config.max_pods, self.max_pods.as_ref());
        set(&mut config.seccomp_default, self.seccomp_default.as_ref());
        set(&mut config.register_node, self.register_node.as_ref());
        set(&mut config.taints, self.register_with_taints.as_ref());
        set(&mut config.pod_cidr, self.pod_cidr.as_ref());
        set(&mut config.cgroup_root, self.cgroup_root.as_ref());
        set(&mut config.cgroups_per_qos, self.cgroups_per_qos.as_ref());
        set(&mut config.port, self.port.as_ref());
        set(&mut config.address, self.address.as_ref());
        set(&mut config.healthz_port, self.healthz_port.as_ref());
        let anonymous = self.authentication.anonymous.enabled.as_ref();
        set(&mut config.anonymous, anonymous);
        if let (Some(cert), Some(key)) = (&self.tls_cert_file, &self.tls_private_key_file) {
            config.certificate = Some((cert.clone(), key.clone()));
        }
        let authorities = &self.authentication.x509.client_ca_file;
        config.client_ca_file.clone_from(authorities);
        config.pod_manifest_path.clone_from(&self.static_pod_path);
        let time = |text: &Option<String>| text.as_deref().and_then(|text| duration(text).ok()?);
        let update_frequency = time(&self.node_status_update_frequency);
        set(
            &mut config.node_status_update_frequency,
            update_frequency.as_ref(),
        );
        let report_frequency = time(&self.node_status_report_frequency);
        set(
            &mut config.node_status_report_frequency,
            report_frequency.as_ref(),
        );
        let lease = self.node_lease_duration_seconds.filter(|it| *it > 0);
        let lease = lease.map(Duration::from_secs);
        set(&mut config.node_lease_duration, lease.as_ref());
        let max_backoff = time(&self.crash_loop_back_off.max_container_restart_period);
        set(&mut config.longest_back_off, max_backoff.as_ref());
        reserve(&mut config.reserved, &self.system_reserved);
        reserve(&mut config.reserved, &self.kube_reserved);
    }
}

/// Adds to the reserved resources.
pub(super) fn reserve(all: &mut BTreeMap<String, String>, more: &BTreeMap<String, String>) {
    for (name, text) in more {
        let Ok(more) = Quantity::parse(text) else {
            continue;
        };
        let known = all.get(name).and_then(|text| Quantity::parse(text).ok());
        let sum = match known {
            Some(mut known) => {
                known.add(&more);
                known
            }
            None => more,
        };
        all.insert(name.clone(), sum.to_string());
    }
}

/// Parses a duration field. Returns `None` for zero, which is how Go writes an unset duration.
pub(super) fn duration(text: &str) -> Result<Option<Duration>, Failure> {
    let duration = gocompat::duration::parse_non_negative(text)?;
    Ok((!duration.is_zero()).then_some(duration))
}
