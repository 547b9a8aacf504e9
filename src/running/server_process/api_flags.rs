//! The kube-apiserver flags of a server.

use std::path::Path;

use apiserver::flags::Options;

use super::safe_mode;
use crate::running::local_node::node_config::NodeConfig;
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::membership::Peer;
use crate::state::data_dir::rotation::TRUSTED_KEYS;
use crate::state::settings::addons::Addon;
use crate::state::settings::service_cidr::ServiceCidr;
use crate::state::settings::{encryption, imported};

impl UpFlags {
    pub(super) fn api_flags(
        &self,
        pki: &pki::Pki,
        node_config: Option<&NodeConfig>,
        peer: Option<&Peer>,
    ) -> anyhow::Result<Options> {
        let file = |name: &str, path: &Path| format!("--{name}={}", path.display());
        let key = &pki.service_account;
        let both_keys = Some(self.data_dir.join(TRUSTED_KEYS)).filter(|path| path.exists());
        // Without a node here, the kubelets may not be Pintle's, and may have self-signed certificates.
        let of_node = node_config.map(|_| file("kubelet-certificate-authority", &pki.ca.cert));
        // The only server replaces the address of an earlier run at once, without waiting for a lease.
        let reconciler = peer.map_or("master-count", |_| "lease");
        let advertised = self.advertised(node_config, peer);
        let services = ServiceCidr::read(&self.data_dir)?;
        let encryption = encryption::file(&self.data_dir);
        let tolerated = self.server.default_toleration_seconds;
        let arguments = [
            format!("--default-not-ready-toleration-seconds={tolerated}"),
            format!("--default-unreachable-toleration-seconds={tolerated}"),
            format!("--bind-address={}", self.listens_at(peer)),
            format!("--secure-port={}", self.server.api_port),
            format!("--endpoint-reconciler-type={reconciler}"),
            "--apiserver-count=1".to_owned(),
            "--type-check-admission-policies".to_owned(),
            "--enable-bootstrap-token-auth".to_owned(),
            "--allow-privileged=true".to_owned(),
            "--authorization-mode=Node,RBAC".to_owned(),
            "--enable-admission-plugins=NodeRestriction".to_owned(),
            "--enable-admission-plugins=ExternalIPRestriction".to_owned(),
            format!("--service-cluster-ip-range={services}"),
            file("client-ca-file", &pki.ca.cert),
            file("tls-cert-file", &self.serving_certificate(pki)),
            file("tls-private-key-file", &pki.api_server.key),
            file(
                "service-account-key-file",
                both_keys.as_ref().unwrap_or(&key.public),
            ),
            file("service-account-signing-key-file", &key.private),
            file("kubelet-client-certificate", &pki.kubelet_client.cert),
            file("kubelet-client-key", &pki.kubelet_client.key),
            "--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname".to_owned(),
            file("requestheader-client-ca-file", &pki.front_proxy_ca.cert),
            "--requestheader-allowed-names=front-proxy-client".to_owned(),
            file("proxy-client-cert-file", &pki.front_proxy_client.cert),
            file("proxy-client-key-file", &pki.front_proxy_client.key),
            // Without a node, no kube-proxy on this machine routes cluster IPs.
            format!("--enable-aggregator-routing={}", node_config.is_none()),
        ];
        let own = arguments
            .into_iter()
            .chain(of_node)
            .chain(encryption.map(|path| file("encryption-provider-config", &path)))
            .chain(imported::issuer_flags(&self.data_dir)?)
            .chain(advertised.map(|ip| format!("--advertise-address={ip}")));
        let (mut options, warnings) = self.server.roles.api_server(own.collect())?;
        crate::state::settings::role_args::log(&warnings);
        let addons = self.server.addons.enabled(&self.data_dir);
        options.enforces_network_policy = addons.has(Addon::NetworkPolicy);
        if self.server.safe_mode {
            safe_mode::restrict(&mut options);
        }
        Ok(options)
    }
}
