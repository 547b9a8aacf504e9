//! The `KubeProxyConfiguration` file. Fields that this proxy does not implement produce warnings.

use std::path::Path;

use anyhow::{anyhow, bail};
use nftables::{InvalidPrefix, Prefix};
use reconcile::config_file::{self, Parsed};
use serde::Deserialize;
use unenforced::{Rule, Warnings, no_effect};

use super::{CONNTRACK, Flags, LOCAL_TRAFFIC, ONLY_MODE, SYNC};

const API_VERSION: &str = "kubeproxy.config.k8s.io/v1alpha1";
const KIND: &str = "KubeProxyConfiguration";

/// What happens instead of the fields that [`File`] does not read. Any other gets a generic warning.
#[rustfmt::skip]
const FIELDS: &[Rule] = &[
    no_effect("bindAddress", "the node's addresses are detected").unless("0.0.0.0"),
    no_effect("clientConnection.qps clientConnection.burst", "requests are not rate-limited").unless("0"),
    no_effect("clientConnection.contentType clientConnection.acceptContentTypes", "requests and responses are JSON").unless("application/json"),
    no_effect("configSyncPeriod iptables.syncPeriod iptables.minSyncPeriod nftables.syncPeriod nftables.minSyncPeriod", SYNC),
    no_effect("conntrack.tcpBeLiberal", CONNTRACK).unless("false"),
    no_effect("conntrack.maxPerCore conntrack.min conntrack.tcpCloseWaitTimeout conntrack.tcpEstablishedTimeout conntrack.udpStreamTimeout conntrack.udpTimeout", CONNTRACK).unless("0"),
    no_effect("detectLocalMode detectLocal", LOCAL_TRAFFIC).unless("ClusterCIDR"),
    no_effect("enableProfiling", "/debug/pprof is not served").unless("false"),
    no_effect("featureGates", "no feature can be switched on or off"),
    no_effect("iptables.localhostNodePorts", "node ports are not served on loopback").unless("false"),
    no_effect("iptables.masqueradeBit nftables.masqueradeBit", "bit 14 of the packet mark is used").unless("14"),
    no_effect("ipvs winkernel windowsRunAsService", ONLY_MODE).unless("false"),
    no_effect("logging", "the log goes to stderr, and -v sets its level").unless("0"),
    no_effect("oomScoreAdj", "the OOM score is not changed"),
    no_effect("portRange", "no ports are opened for Services"),
    no_effect("showHiddenMetricsForVersion", "the set of metrics is fixed"),
];

/// The implemented fields. Go tools write an unset one as an empty value or null.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct File {
    bind_address_hard_fail: Option<bool>,
    client_connection: Option<ClientConnection>,
    #[serde(rename = "clusterCIDR")]
    cluster_cidr: Option<String>,
    healthz_bind_address: Option<String>,
    hostname_override: Option<String>,
    iptables: Option<Backend>,
    logging: Option<telemetry::log::Logging>,
    metrics_bind_address: Option<String>,
    mode: Option<String>,
    nftables: Option<Backend>,
    node_port_addresses: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ClientConnection {
    kubeconfig: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Backend {
    masquerade_all: Option<bool>,
}

/// Reads the file into the flags. A flag that is on the command line takes precedence.
pub(super) fn merge(path: &Path, flags: &mut Flags, warnings: &mut Warnings) -> anyhow::Result<()> {
    let bytes = std::fs::File::open(path).and_then(osutil::fs::read_settings)?;
    let Parsed::<File> { file, tree } = config_file::parse_kind(&bytes, KIND)?;
    let version = &tree["apiVersion"];
    if version != API_VERSION {
        bail!("expected a {KIND} of {API_VERSION}, found one of {version}");
    }
    warnings.add_fields::<File>("", &tree, FIELDS);
    let set = |text: Option<String>| text.filter(|text| !text.is_empty());
    let backend = match set(file.mode).as_deref() {
        Some("nftables") => file.nftables,
        None => file.iptables,
        Some(mode @ ("iptables" | "ipvs")) => {
            warnings.add_field(format_args!("mode={mode}"), ONLY_MODE);
            file.iptables
        }
        Some(mode) => bail!("mode: unknown proxy mode {mode:?}"),
    };
    if warnings.values("masquerade-all").is_empty() {
        flags.masquerade_all = backend.and_then(|it| it.masquerade_all).unwrap_or_default();
    }
    if flags.cluster_cidr.is_empty() {
        let cidrs = file.cluster_cidr.unwrap_or_default();
        flags.cluster_cidr = prefixes("clusterCIDR", cidrs.split(','), str::parse)?;
    }
    if flags.nodeport_addresses.is_empty() {
        let cidrs = file.node_port_addresses.unwrap_or_default();
        let items = cidrs.iter().map(String::as_str);
        flags.nodeport_addresses = prefixes("nodePortAddresses", items, crate::node_ports::parse)?;
    }
    let kubeconfig = set(file.client_connection.and_then(|it| it.kubeconfig));
    flags.kubeconfig = flags.kubeconfig.take().or(kubeconfig.map(Into::into));
    for (flag, field) in [
        (&mut flags.hostname_override, file.hostname_override),
        (&mut flags.healthz_bind_address, file.healthz_bind_address),
        (&mut flags.metrics_bind_address, file.metrics_bind_address),
    ] {
        *flag = flag.take().or(set(field));
    }
    if flags.logging.logging_format.is_none() {
        flags.logging = file.logging.unwrap_or_default();
    }
    flags.bind_address_hard_fail = flags.bind_address_hard_fail.or(file.bind_address_hard_fail);
    Ok(())
}

fn prefixes<'a>(
    field: &str,
    texts: impl Iterator<Item = &'a str>,
    parse: fn(&str) -> Result<Prefix, InvalidPrefix>,
) -> anyhow::Result<Vec<Prefix>> {
    let texts = texts.map(str::trim).filter(|text| !text.is_empty());
    let prefixes: Result<Vec<Prefix>, _> = texts.map(parse).collect();
    prefixes.map_err(|error| anyhow!("{field}: {error}"))
}
