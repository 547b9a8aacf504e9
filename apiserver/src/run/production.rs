//! Sets up encryption at rest, auditing, flow control, feature gates and `--runtime-config`, and runs their loops.

use std::sync::Arc;

use tokio::sync::watch;
use unenforced::Warnings;

use super::Failure;
use crate::audit::Auditor;
use crate::controllers::{flow_control, identity_lease};
use crate::feature_gates::FeatureGates;
use crate::flags::Options;
use crate::flow_control::FlowControl;
use crate::metric_table::MetricTable;
use crate::runtime_config::RuntimeConfig;
use crate::server::{Filters, Gvr, Server};
use crate::storage::Encryption;

/// The components that the flags configure.
pub(super) struct Production {
    pub(super) encryption: Option<Arc<Encryption>>,
    pub(super) runtime_config: RuntimeConfig,
    pub(super) filters: Filters,
    pub(super) loops: Loops,
}

pub(super) struct Loops {
    reloaded: Option<Arc<Encryption>>,
    serves_flow_control: bool,
}

/// Adds the warnings about settings that have no effect.
pub(super) fn check(options: &Options, warnings: &mut Warnings) {
    FeatureGates::parse(&options.flags.feature_gates, |setting, reason| {
        warnings.add(format_args!("--feature-gates={setting}"), reason);
    });
    RuntimeConfig::parse(&options.flags.runtime_config, |setting, reason| {
        warnings.add(format_args!("--runtime-config={setting}"), reason);
    });
    let audit = &options.production.audit;
    if audit.policy_file().is_none() {
        warnings.add_given(
            "audit-log-path audit-webhook-config-file",
            "without --audit-policy-file no request is audited",
        );
    } else if !audit.has_backend() {
        warnings.add_given(
            "audit-policy-file",
            "without --audit-log-path or --audit-webhook-config-file no request is audited",
        );
    }
}

impl Production {
    /// Loads the configuration files. A feature gate may disable an admission plugin in `options`.
    pub(super) async fn new(options: &mut Options, metrics: &MetricTable) -> Result<Self, Failure> {
        let (flags, own) = (&mut options.flags, &options.production);
        // `check` has reported the warnings.
        let gates = FeatureGates::parse(&flags.feature_gates, |_, _| ());
        let runtime_config = RuntimeConfig::parse(&flags.runtime_config, |_, _| ());
        if !gates.is_enabled("PodTopologyLabelsAdmission") {
            let plugin = "PodTopologyLabels";
            flags.enable_admission_plugins.retain(|it| it != plugin);
            flags.disable_admission_plugins.push(plugin.to_owned());
        }
        let encryption = match &own.encryption.encryption_provider_config {
            Some(path) => Some(Encryption::load(path, &flags.etcd_prefix).await?),
            None => None,
        };
        let reloads = own.encryption.encryption_provider_config_automatic_reload;
        if reloads && encryption.is_none() {
            return Err("--encryption-provider-config-automatic-reload must be set with --encryption-provider-config".into());
        }
        let is_served = |it: Gvr<'_>| runtime_config.is_enabled(it.group, it.version, it.plural);
        let serves_flow_control =
            is_served(flow_control::LEVELS) && is_served(flow_control::SCHEMAS);
        let seats = flags.max_requests_inflight;
        let seats = seats.saturating_add(flags.max_mutating_requests_inflight);
        let flow_control = (own.enable_priority_and_fairness && serves_flow_control)
            .then(|| FlowControl::new(seats.min(u32::MAX as usize), metrics));
        Ok(Self {
            loops: Loops {
                reloaded: encryption.clone().filter(|_| reloads),
                serves_flow_control,
            },
            encryption,
            runtime_config,
            filters: Filters {
                auditor: Auditor::new(&own.audit, metrics)?.map(Arc::new),
                flow_control,
                gates,
                is_bootstrapping: serves_flow_control.into(),
            },
        })
    }
}

impl Loops {
    /// Runs until `stop` turns true.
    pub(super) async fn run(self, server: Arc<Server>, mut stop: watch::Receiver<bool>) {
        let filters = &server.filters;
        let reloading = async {
            if let Some(encryption) = &self.reloaded {
                encryption.keep_reloading().await;
            }
        };
        let controlling = async {
            if self.serves_flow_control {
                flow_control::run(&server, filters.flow_control.as_ref()).await;
            }
        };
        let renewing = async {
            if filters.gates.is_enabled("APIServerIdentity") {
                identity_lease::run(&server).await;
            }
        };
        tokio::select! {
            _ = futures::future::join3(reloading, controlling, renewing) => {}
            _ = stop.wait_for(|stopped| *stopped) => {}
        }
    }
}
