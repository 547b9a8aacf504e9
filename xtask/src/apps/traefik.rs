//! Traefik as a second Ingress controller, behind a LoadBalancer Service as on k3s.

use std::collections::BTreeSet;

use anyhow::ensure;

use super::expect::{becomes, eventually};
use super::namespace::Web;
use super::{App, Namespace, Source};

pub(super) const APP: App = App {
    name: "traefik",
    replaces: None,
    sources: &[Source::Conda("traefik", "traefik=3.7.1")],
    install: |namespace| namespace.install("traefik.yaml", &[]),
    check,
};

fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    let cluster = namespace.cluster;
    let addresses: BTreeSet<_> = cluster
        .nodes
        .iter()
        .map(|node| node.address.to_string())
        .collect();
    for Web { name, .. } in namespace.start_webs(round, None)? {
        namespace.kubectl(&format!(
            "create ingress {name} --class=traefik --rule={name}.test/*={name}:80"
        ))?;
    }
    for Web { name, .. } in namespace.webs_until(round) {
        eventually("the nodes' addresses in the Ingress's status", || {
            let status = namespace.get(
                &format!("ingress/{name}"),
                "{.status.loadBalancer.ingress[*].ip}",
            )?;
            let listed: BTreeSet<_> = status.split(' ').map(str::to_owned).collect();
            ensure!(listed == addresses, "got {listed:?}");
            Ok(())
        })?;
        for address in &addresses {
            let (host, url) = (
                format!("Host: {name}.test"),
                format!("http://{address}:8000/"),
            );
            becomes("the Ingress's page", &name, || {
                cluster.curl(&["--header", &host, &url])
            })?;
        }
    }
    Ok(())
}
