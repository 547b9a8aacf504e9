//! cert-manager, which gets certificates from the ACME server Pebble by HTTP-01 through the built-in Ingress.

use super::expect::{becomes, eventually};
use super::namespace::{Crd, READY};
use super::{App, Namespace, Source};

pub(super) const APP: App = App {
    name: "cert-manager",
    replaces: None,
    sources: &[
        Source::Go {
            program: "cert-manager",
            module: "apps",
            package: "./cert-manager",
        },
        Source::Debian("/usr/bin/pebble", "pebble"),
        Source::Debian("/usr/bin/openssl", "openssl"),
    ],
    install,
    check,
};

const KINDS: [(&str, &str); 6] = [
    ("cert-manager.io", "Certificate"),
    ("cert-manager.io", "CertificateRequest"),
    ("cert-manager.io", "ClusterIssuer"),
    ("cert-manager.io", "Issuer"),
    ("acme.cert-manager.io", "Challenge"),
    ("acme.cert-manager.io", "Order"),
];

fn install(namespace: &Namespace<'_>) -> anyhow::Result<()> {
    for (group, kind) in KINDS {
        namespace.create_crd(&Crd {
            group,
            version: "v1",
            kind,
            is_namespaced: kind != "ClusterIssuer",
            has_status: true,
        })?;
    }
    let server = namespace.cluster.server().address.to_string();
    namespace.install("cert-manager.yaml", &[("SERVER", &server)])?;
    becomes("the ACME account", "True", || {
        namespace.get("issuer/pebble", READY)
    })
}

fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    let cluster = namespace.cluster;
    let (server, site) = (cluster.server().address, format!("site-{round}.test"));
    // The pod that is not on the proxy's node.
    let backend = &namespace.start_webs(round, None)?[1].name;
    namespace.kubectl(&format!(
        "create ingress {site} --rule={site}/*={backend}:80,tls={site} --annotation=cert-manager.io/issuer=pebble"
    ))?;
    let url = format!("https://{server}:30015/roots/0");
    let root = eventually("Pebble's CA", || cluster.curl(&["--insecure", &url]))?;
    let root = cluster.write("pebble.crt", &root)?.display().to_string();
    let (resolve, url) = (format!("{site}:443:{server}"), format!("https://{site}/"));
    becomes("the page with Pebble's certificate", backend, || {
        cluster.curl(&["--cacert", &root, "--resolve", &resolve, &url])
    })?;
    becomes("the solver's removal", "", || {
        namespace
            .kubectl("get pods,services,ingresses --selector=acme.cert-manager.io/http01-solver")
    })
}
