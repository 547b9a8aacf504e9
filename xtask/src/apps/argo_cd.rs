//! Argo CD, which syncs a site from a git server in the cluster, prunes, and repairs drift.

use super::expect::becomes;
use super::namespace::Crd;
use super::{App, Namespace, Source};

pub(super) const APP: App = App {
    name: "argo-cd",
    replaces: None,
    sources: &[
        Source::Conda("argocd", "argocd-cli=3.4.3"),
        Source::Debian("/usr/bin/git", "git"),
        Source::Debian("/usr/bin/redis-server", "redis-server"),
    ],
    install,
    check,
};

fn install(namespace: &Namespace<'_>) -> anyhow::Result<()> {
    for kind in ["Application", "AppProject"] {
        namespace.create_crd(&Crd {
            group: "argoproj.io",
            version: "v1alpha1",
            kind,
            is_namespaced: true,
            has_status: false,
        })?;
    }
    namespace.install("argo-cd.yaml", &[])
}

fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    let site = namespace.render("argo-cd-site.yaml", &[("ROUND", &round.to_string())])?;
    let commit = format!(
        "cat > site.yaml <<'END'\n{site}END\ngit add .; git commit -qm {round}; git rev-parse HEAD"
    );
    let revision = namespace.exec("deployment/git", &commit)?;
    let status = |path: &str| namespace.get("application/site", path);
    becomes("the new commit", revision.trim(), || {
        // As a git host's webhook does. Argo CD itself polls only every three minutes.
        namespace
            .kubectl("annotate --overwrite application/site argocd.argoproj.io/refresh=normal")?;
        status("{.status.sync.revision}")
    })?;
    becomes("the sync", "Succeeded Synced Healthy", || {
        status("{.status.operationState.phase} {.status.sync.status} {.status.health.status}")
    })?;
    let url = format!("http://{}:30008/", namespace.cluster.server().address);
    let (version, page) = (format!("version {round}"), || {
        namespace.cluster.curl(&[&url])
    });
    becomes("the site", &version, page)?;
    becomes("pruning", &format!("configmap/page-{round}"), || {
        namespace.kubectl("get configmaps --selector=app=site --output=name")
    })?;

    namespace.kubectl("delete service site")?;
    namespace.kubectl(&format!(
        r#"patch configmap page-{round} --patch={{"data":{{"index.html":"drift"}}}}"#
    ))?;
    becomes("the repair of an edit", &version, || {
        namespace.get(&format!("configmap/page-{round}"), "{.data.*}")
    })?;
    becomes("the repair of a deletion", "site", || {
        namespace.get("service/site", "{.metadata.name}")
    })?;
    becomes("the repaired site", &version, page)
}
