//! The certificates of a server, which it issues itself with the cluster's CAs.

use std::net::IpAddr;
use std::time::SystemTime;

use super::node_config::NodeConfig;
use super::service_cidr::ServiceCidr;
use super::{Up, imported, machine};
use crate::data_dir::lifecycle::Lifecycle;
use crate::data_dir::membership::Membership;

impl Up {
    pub(super) fn certificates(
        &self,
        node_config: Option<&NodeConfig>,
    ) -> anyhow::Result<pki::Pki> {
        // Missing keys would be generated, also by a renewal.
        Lifecycle::read(&self.data_dir)?.check_keys()?;
        let host = machine::host_name();
        let peer = Membership::read(&self.data_dir)?.peer;
        let listens = self.server.listens_at(peer.as_ref());
        let mut addresses: Vec<IpAddr> = node_config
            .iter()
            .map(|node_config| node_config.address)
            .collect();
        addresses.extend(peer.map(|peer| peer.address.ip()));
        addresses.extend(self.node.ip());
        if !listens.is_unspecified() {
            addresses.push(listens);
        } else if addresses.is_empty() {
            addresses.extend(machine::address().ok());
        }
        let names = pki::Names {
            node: node_config.map_or_else(|| host.clone(), |node_config| node_config.name.clone()),
            host,
            addresses,
            hosts: [
                self.server.tls_san.clone(),
                imported::list(&self.data_dir, imported::API_NAMES)?,
            ]
            .concat(),
            service: ServiceCidr::read(&self.data_dir)?.api_server(),
            ..pki::Names::default()
        };
        Ok(pki::ensure_with_lifetime(
            &self.data_dir.join("pki"),
            &names,
            SystemTime::now(),
            self.server.certificate_lifetime,
        )?)
    }
}
