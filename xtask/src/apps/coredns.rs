//! CoreDNS as the cluster's DNS.

use anyhow::ensure;

use super::expect::{becomes, eventually};
use super::{App, Namespace, Source};

pub(super) const APP: App = App {
    name: "coredns",
    replaces: Some("dns"),
    sources: &[Source::Conda("coredns", "coredns=1.8.4")],
    install: |own| Namespace::new(own.cluster, "kube-system").install("coredns.yaml", &[]),
    check,
};

fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    let new = namespace.start_webs(round, None)?;
    for client in namespace.webs_until(round) {
        for target in &new {
            // With the namespace, because /etc/hosts has the pod of the same name.
            let get = format!("wget -qO- http://{}.coredns", target.name);
            becomes("a new Service's name", &target.name, || {
                namespace.exec(&client.name, &get)
            })?;
        }
        eventually("a name of the Corefile", || {
            let response =
                namespace.exec(&client.name, "nslookup -type=a only-in-coredns.test.")?;
            ensure!(response.contains("192.0.2.53"), "got {response:?}");
            Ok(())
        })?;
    }
    Ok(())
}
