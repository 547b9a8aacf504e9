//! The scrape targets of the components that have no port in this process, and the metrics of its certificates.

use std::future::ready;
use std::path::{Path, PathBuf};

use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntGaugeVec, Opts};
use proxy::LocalDns;
use store::rpc::LocalKv;
use telemetry::rest_client::{self, Requests};
use telemetry::targets::Host;
use tokio::sync::watch;

use crate::state::certificates;

const LEADER: &str = "leader_election_master_status";

/// Reads a data directory's certificates at each scrape.
struct Certificates {
    data_dir: PathBuf,
    /// Only for their descriptions: concurrent scrapes each fill gauges of their own.
    described: [IntGaugeVec; 2],
}

pub(crate) fn export_store(kv: &LocalKv) {
    let render = kv.metrics();
    Host::ApiServer.register("etcd", move || ready(render()));
}

pub(crate) fn export_control_plane() {
    export(
        Host::ApiServer,
        "kube-controller-manager",
        "workqueue_",
        &rest_client::CONTROLLER_MANAGER,
    );
    export(
        Host::ApiServer,
        "kube-scheduler",
        "scheduler_",
        &rest_client::SCHEDULER,
    );
}

pub(crate) fn export_proxy() {
    export(
        Host::Kubelet,
        "kube-proxy",
        "kubeproxy_",
        &rest_client::PROXY,
    );
}

/// A scrape fails while the node's DNS server is not `serving`.
pub(crate) fn export_dns(serving: watch::Receiver<Option<LocalDns>>) {
    Host::Kubelet.register("dns", move || {
        let metrics = serving.borrow().is_some().then(dns::daemon_metrics);
        ready(metrics.ok_or_else(|| std::io::Error::other("its daemon is not running")))
    });
}

pub(crate) fn export_certificates(data_dir: &Path) {
    let collector = Certificates {
        data_dir: data_dir.to_owned(),
        described: Certificates::gauges(),
    };
    if let Err(error) = prometheus::register(Box::new(collector)) {
        tracing::warn!(%error, "failed to register the metrics of certificates");
    }
}

/// A component's target has the metrics with its prefix, its requests, its Lease, and the whole process's usage.
fn export(host: Host, component: &'static str, prefix: &'static str, requests: &'static Requests) {
    host.register(component, move || {
        let is_wanted = |name: &str| name.starts_with(prefix) || name == LEADER;
        let (text, own_lease) = (
            serving::metrics::render(is_wanted),
            format!("name=\"{component}\""),
        );
        let lines = text
            .split_inclusive('\n')
            .filter(|it| !it.starts_with(LEADER) || it.contains(&own_lease));
        ready(Ok(lines.collect::<String>() + &requests.render()))
    });
}

impl Certificates {
    fn gauges() -> [IntGaugeVec; 2] {
        let gauge = |name: &str, help: &str| {
            IntGaugeVec::new(Opts::new(name, help), &["name"])
                .expect("the names are valid constants")
        };
        [
            gauge(
                "pintle_certificate_expiration_timestamp_seconds",
                "When a certificate of the data directory expires, as Unix time.",
            ),
            gauge(
                "pintle_certificate_renewal_due",
                "Whether a certificate is past the time of its renewal.",
            ),
        ]
    }
}

impl Collector for Certificates {
    fn desc(&self) -> Vec<&Desc> {
        self.described.iter().flat_map(Collector::desc).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let [expiration, due] = Self::gauges();
        let listed = certificates::list(&self.data_dir).inspect_err(|error| {
            tracing::warn!(error = format!("{error:#}"), "failed to list certificates");
        });
        for it in listed.unwrap_or_default() {
            expiration
                .with_label_values(&[&it.name])
                .set(it.expires.as_second());
            due.with_label_values(&[&it.name]).set(it.is_due.into());
        }
        [expiration.collect(), due.collect()].concat()
    }
}
