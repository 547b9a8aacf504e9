//! The settings that a cluster must keep. Each comes from the first of: a flag, kubeadm's static pod manifests beside
//! the PKI directory, kubeadm's ClusterConfiguration in the snapshot, other objects there.

#[cfg(test)]
mod tests;

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use nftables::Prefix;
use reconcile::call::{array, text};
use serde_json::Value;

use super::contents::{API_SERVICE, Contents, KUBEADM_CONFIG, NODES, SERVICE_CIDR};
use super::protections;
use crate::state::config::unparsed;
use crate::state::settings::cluster_cidr::ClusterCidr;
use crate::state::settings::imported::DEFAULT_ISSUER;
use crate::state::settings::protections::{Protections, is_path, is_protective};
use crate::state::settings::role_args::RoleArg;
use crate::state::settings::service_cidr::ServiceCidr;

/// The beginnings of the API server flags that are imported, or for which a Pintle server has its own equivalent.
const COVERED: &[&str] = &[
    "advertise-address",
    "authorization-mode=Node,RBAC\n",
    "bind-address",
    "client-ca-file",
    "enable-bootstrap-token-auth",
    "etcd-",
    "kubelet-",
    "proxy-client-",
    "requestheader-",
    "secure-port=6443\n",
    "service-account-issuer",
    "service-account-key-file",
    "service-account-signing-key-file",
    "service-cluster-ip-range",
    "tls-cert-file",
    "tls-private-key-file",
];

/// The flags that replace what an import finds by itself.
#[derive(clap::Args, Default)]
pub(super) struct Overrides {
    /// The cluster's Service CIDR [default: from kubeadm's configuration]
    #[arg(long, value_name = "CIDR")]
    service_cidr: Option<String>,
    /// The cluster's pod CIDR [default: from kubeadm's configuration]
    #[arg(long, value_name = "CIDR")]
    cluster_cidr: Option<String>,
    /// Issuer of service account tokens; repeatable, and new tokens use the first [default: from kubeadm's
    /// configuration]
    #[arg(long, value_name = "URL")]
    service_account_issuer: Vec<String>,
    /// The cluster's EncryptionConfiguration [default: from kubeadm's configuration]
    #[arg(long, value_name = "FILE")]
    encryption_provider_config: Option<PathBuf>,
    /// Replaces a protective flag of the old API server, such as audit-policy-file=FILE; an empty value gives it up;
    /// repeatable
    #[arg(long, value_name = "FLAG=VALUE", allow_hyphen_values = true)]
    kube_apiserver_arg: Vec<RoleArg>,
    /// Import a cluster whose DNS domain is not cluster.local, although names below its own stop resolving
    #[arg(long)]
    change_dns_domain: bool,
}

pub(super) struct Settings {
    pub(super) services: ServiceCidr,
    pub(super) pods: ClusterCidr,
    pub(super) issuers: Vec<String>,
    pub(super) encryption: Option<PathBuf>,
    pub(super) protections: Protections,
    /// The arguments that `pintle up` needs for the protections that it does not keep by itself.
    pub(super) arguments: Vec<String>,
    /// What the cluster had and the import does not carry over.
    pub(super) warnings: Vec<String>,
}

/// A component's flags, as names and values.
struct Flags(Vec<(String, String)>);

impl Settings {
    pub(super) fn find(
        overrides: &Overrides,
        pki_dir: &Path,
        contents: &Contents,
    ) -> anyhow::Result<Self> {
        let config = contents.object(KUBEADM_CONFIG);
        let config = text(&config, "/data/ClusterConfiguration");
        let config = gocompat::yaml::read(config.as_bytes()).map_or(Value::Null, |it| it.value);
        let manifests = pki_dir.join("../manifests");
        let api = Flags::find(&manifests, "kube-apiserver", &config["apiServer"]);
        let manager = Flags::find(
            &manifests,
            "kube-controller-manager",
            &config["controllerManager"],
        );
        let mut warnings = Vec::new();

        let published = contents.object(SERVICE_CIDR);
        let published = Vec::from_iter(
            array(&published, "/spec/cidrs")
                .iter()
                .filter_map(Value::as_str),
        )
        .join(",");
        let services = first([
            overrides.service_cidr.as_deref(),
            api.all("service-cluster-ip-range").last(),
            config["networking"]["serviceSubnet"].as_str(),
            Some(&published),
        ]);
        let services =
            services.context("failed to find the cluster's Service CIDR: pass --service-cidr")?;
        let services = service_cidr(services, contents)?;
        let pods = first([
            overrides.cluster_cidr.as_deref(),
            manager.all("cluster-cidr").last(),
            config["networking"]["podSubnet"].as_str(),
        ]);
        let pods = cluster_cidr(pods, services, contents)?;

        let domain = first([config["networking"]["dnsDomain"].as_str()]).unwrap_or("cluster.local");
        ensure!(
            domain == "cluster.local" || overrides.change_dns_domain,
            "the cluster's DNS domain is {domain}, and Pintle's nodes and DNS serve only cluster.local: pass \
             --change-dns-domain once no application depends on the old one"
        );
        let mut issuers = overrides.service_account_issuer.clone();
        if issuers.is_empty() {
            issuers.extend(api.all("service-account-issuer").map(str::to_owned));
        }
        if issuers.is_empty() {
            issuers.push(DEFAULT_ISSUER.replace("cluster.local", domain));
        }
        let is_valid =
            |issuer: &String| !issuer.is_empty() && !issuer.contains(char::is_whitespace);
        ensure!(
            issuers.iter().all(is_valid),
            "a service account issuer is empty or contains white space"
        );
        let uncovered = api.uncovered();
        if !uncovered.is_empty() {
            let flags = uncovered.join(", ");
            warnings.push(format!(
                "these flags of the old kube-apiserver are not imported: {flags}"
            ));
        }
        let encryption = api
            .all("encryption-provider-config")
            .last()
            .map(PathBuf::from);
        let (protections, arguments) =
            protections::carry_over(&api.role_args(), &overrides.kube_apiserver_arg, contents)?;
        Ok(Self {
            protections,
            arguments,
            services,
            pods,
            issuers,
            encryption: overrides.encryption_provider_config.clone().or(encryption),
            warnings,
        })
    }

    pub(super) fn print(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "Service CIDR: {}", self.services)?;
        writeln!(
            out,
            "pod CIDR: {}, {} for each node",
            self.pods,
            self.pods.mask_sizes()
        )?;
        writeln!(out, "service account issuer: {}", self.issuers.join(", "))?;
        let kept = Vec::from_iter(self.protections.kept_names().map(|it| format!("--{it}")));
        if !kept.is_empty() {
            writeln!(
                out,
                "protective flags of the API server: {}",
                kept.join(", ")
            )?;
        }
        match &self.encryption {
            Some(path) => writeln!(out, "encryption at rest: as in {}", path.display()),
            None => writeln!(out, "encryption at rest: off"),
        }
    }
}

impl Flags {
    /// The flags in a component's manifest or, without one, its `extraArgs`.
    fn find(manifests: &Path, name: &str, section: &Value) -> Self {
        let manifest = std::fs::read_to_string(manifests.join(format!("{name}.yaml"))).ok();
        let manifest = manifest.and_then(|text| gocompat::yaml::read(text.as_bytes()).ok());
        manifest.map_or_else(
            || Self::of_extra_args(&section["extraArgs"]),
            |pod| Self::of_pod(&pod.value),
        )
    }

    fn of_pod(pod: &Value) -> Self {
        let words = ["/spec/containers/0/command", "/spec/containers/0/args"];
        let words = words.into_iter().flat_map(|pointer| array(pod, pointer));
        let words = Vec::from_iter(words.filter_map(Value::as_str));
        let flag = |(name, value): (&str, &str)| {
            let name = normalized(name);
            let outside = on_host(pod, value).filter(|_| is_path(&name));
            (name, outside.unwrap_or_else(|| value.to_owned()))
        };
        Self(unparsed::pairs(&words).into_iter().map(flag).collect())
    }

    /// They are a map up to kubeadm's v1beta3, and a list since v1beta4.
    fn of_extra_args(args: &Value) -> Self {
        let pair = |name: &str, value: &Value| {
            (
                normalized(name),
                value.as_str().unwrap_or_default().to_owned(),
            )
        };
        Self(match args {
            Value::Object(map) => map.iter().map(|(name, value)| pair(name, value)).collect(),
            Value::Array(list) => list
                .iter()
                .map(|it| pair(text(it, "/name"), &it["value"]))
                .collect(),
            _ => Vec::new(),
        })
    }

    fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |it| it.0 == name)
            .map(|it| &*it.1)
    }

    fn role_args(&self) -> Vec<RoleArg> {
        let flags = self.0.iter().cloned();
        flags
            .map(|(name, value)| RoleArg {
                name,
                value: Some(value),
            })
            .collect()
    }

    /// The names of the flags that have no effect after the import. Their values may be secret.
    fn uncovered(&self) -> Vec<String> {
        let uncovered = self.0.iter().filter(|(name, value)| {
            let flag = format!("{name}={value}\n");
            let is_carried_over = match name.starts_with("authorization-") {
                true => {
                    name != "authorization-policy-file"
                        && (name != "authorization-mode" || value.contains("Webhook"))
                }
                false => is_protective(name),
            };
            !is_carried_over && !COVERED.iter().any(|known| flag.starts_with(known))
        });
        let mut names: Vec<String> = uncovered.map(|it| format!("--{}", it.0)).collect();
        if self.all("service-account-key-file").count() > 1 {
            names.push("--service-account-key-file (other than sa.pub)".to_owned());
        }
        names
    }
}

/// Kubernetes' programs take underscores for dashes.
fn normalized(name: &str) -> String {
    name.replace('_', "-")
}

/// Where the host has a file that a static pod names.
fn on_host(pod: &Value, path: &str) -> Option<String> {
    let mounts = array(pod, "/spec/containers/0/volumeMounts").iter();
    let below = mounts.filter_map(|it| {
        Some((
            it,
            Path::new(path).strip_prefix(text(it, "/mountPath")).ok()?,
        ))
    });
    let (mount, rest) = below.min_by_key(|(_, rest)| rest.components().count())?;
    let mut volumes = array(pod, "/spec/volumes").iter();
    let source = volumes.find(|it| it["name"] == mount["name"])?["hostPath"]["path"].as_str()?;
    let parts = Path::new(source).iter().chain(rest);
    Some(PathBuf::from_iter(parts).display().to_string())
}

fn first<const N: usize>(candidates: [Option<&str>; N]) -> Option<&str> {
    candidates.into_iter().flatten().find(|it| !it.is_empty())
}

fn service_cidr(cidr: &str, contents: &Contents) -> anyhow::Result<ServiceCidr> {
    let parsed = cidr.parse::<ServiceCidr>();
    let parsed = parsed.map_err(|error| anyhow!("cannot use the Service CIDR {cidr}: {error}"))?;
    let service = contents.object(API_SERVICE);
    let address = text(&service, "/spec/clusterIP");
    ensure!(
        address.is_empty() || address == parsed.api_server().to_string(),
        "the Service `kubernetes` has the address {address}, which is not the first of {cidr}: pass the cluster's \
         --service-cidr"
    );
    Ok(parsed)
}

/// Takes the size of a node's range from the Nodes, which must all fit.
fn cluster_cidr(
    cidr: Option<&str>,
    services: ServiceCidr,
    contents: &Contents,
) -> anyhow::Result<ClusterCidr> {
    let mut pods = match cidr {
        Some(cidr) => cidr.parse().context("cannot use the cluster's pod CIDR")?,
        None => ClusterCidr::default_for(services.0.families()),
    };
    ensure!(
        pods.ranges.families() == services.0.families(),
        "the pod CIDR {pods} and the Service CIDR {services} differ in their IP families or their order"
    );
    ensure!(
        !pods.overlaps(services),
        "the pod CIDR {pods} overlaps the Service CIDR {services}: pass --cluster-cidr"
    );
    for (_, node) in contents.objects(NODES) {
        let ranges = array(&node, "/spec/podCIDRs")
            .iter()
            .chain([&node["spec"]["podCIDR"]]);
        for range in ranges.filter_map(|it| it.as_str()?.parse::<Prefix>().ok()) {
            ensure!(
                pods.ranges
                    .values()
                    .any(|it| it.contains(range.address()) && range.length() >= it.length()),
                "the node {} has the pod range {range}, which is outside {pods}: pass the cluster's --cluster-cidr",
                text(&node, "/metadata/name")
            );
            match range.is_ipv6() {
                true => pods.mask_size_ipv6 = range.length(),
                false => pods.mask_size = range.length(),
            }
        }
    }
    Ok(pods)
}
