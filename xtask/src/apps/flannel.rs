//! Flannel as the pod network, with VXLAN, and with `portmap` as a chained plugin.

use anyhow::ensure;

use super::expect::{becomes, eventually};
use super::namespace::{READY, Web};
use super::{App, Namespace, Source};

pub(super) const APP: App = App {
    name: "flannel",
    replaces: Some("pod-network"),
    sources: &[
        Source::Go {
            program: "flanneld",
            module: "apps",
            package: "github.com/flannel-io/flannel",
        },
        Source::Go {
            program: "flannel",
            module: "flannel-cni",
            package: "github.com/containernetworking/plugins/plugins/meta/flannel",
        },
        Source::Debian("/usr/lib/cni/portmap", "containernetworking-plugins"),
        Source::Debian("/usr/sbin/iptables", "iptables"),
    ],
    install,
    check,
};

fn install(namespace: &Namespace<'_>) -> anyhow::Result<()> {
    for node in &namespace.cluster.nodes {
        let ready = eventually(&node.name, || {
            namespace.get(&format!("node/{}", node.name), READY)
        })?;
        ensure!(
            ready != "True",
            "{} is Ready without a pod network",
            node.name
        );
    }
    namespace.install("flannel.yaml", &[])
}

fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    let (cluster, port) = (namespace.cluster, 7000 + round);
    let (new, all) = (
        namespace.start_webs(round, Some(port))?,
        namespace.webs_until(round),
    );
    for web in &new {
        for target in &all {
            check_connection(namespace, web, target)?;
        }
        let links = cluster.shell(web.node, "ip -brief link")?;
        ensure!(
            !links.contains("pintle"),
            "the built-in network has a link:\n{links}"
        );
        let url = format!("http://{}:{port}/", web.node.address);
        becomes("the host port", &web.name, || cluster.curl(&[&url]))?;
    }
    // The first round's pods stay, and the second round's show that the plugins clean up.
    new.iter()
        .filter(|_| round > 1)
        .try_for_each(|web| check_deletion(namespace, web))
}

fn check_connection(
    namespace: &Namespace<'_>,
    client: &Web<'_>,
    target: &Web<'_>,
) -> anyhow::Result<()> {
    let (from, to) = (address(namespace, client)?, address(namespace, target)?);
    let get =
        |url: &str| namespace.exec(&client.name, &format!("timeout 5 wget -qO- http://{url}"));
    becomes("the client's own address", &from, || {
        get(&format!("{to}:8080/cgi-bin/client"))
    })?;
    let service = namespace.get(&format!("service/{}", target.name), "{.spec.clusterIP}")?;
    becomes("a Service", &target.name, || get(&service))?;
    if client.node.name != target.node.name {
        let route = namespace
            .cluster
            .shell(client.node, &format!("ip route get {to}"))?;
        ensure!(
            route.contains(" dev flannel.1 "),
            "traffic bypasses the tunnel: {route}"
        );
    }
    Ok(())
}

fn check_deletion(namespace: &Namespace<'_>, web: &Web<'_>) -> anyhow::Result<()> {
    let address = address(namespace, web)?;
    let script = format!(
        "if test -e /var/lib/cni/networks/pods/{address}; then echo address; fi
         if iptables -t nat -S | grep -q 'CNI-DN-.* {address}:8080'; then echo rule; fi"
    );
    let held = || namespace.cluster.shell(web.node, &script);
    becomes("the plugins' records of a pod", "address\nrule", held)?;
    namespace.kubectl(&format!("delete pod {} --wait=false", web.name))?;
    becomes("their removal", "", held)
}

fn address(namespace: &Namespace<'_>, web: &Web<'_>) -> anyhow::Result<String> {
    namespace.get(&format!("pod/{}", web.name), "{.status.podIP}")
}
