//! What the user's kubeconfig says about Pintle's clusters. Files that cannot be read say nothing.

use std::collections::BTreeSet;

use super::UserKubeconfig;
use super::document::{Document, PREFIX, entry_name};

/// The name of the cluster in what `pintle cluster kubeconfig` prints.
const PRINTED_NAME: &str = "kubernetes";
/// How the URL of a local cluster begins by default.
const LOOPBACK: &str = "https://127.0.0.1:";

/// The cluster of a context.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Target {
    /// The name under which Pintle has merged it. The context may have been renamed since.
    pub(crate) merged_as: Option<String>,
    pub(crate) server: String,
}

impl UserKubeconfig {
    /// The cluster of the current context, if Pintle may have written its entry.
    pub(crate) fn current_target(&self) -> Option<Target> {
        // An unreadable file may decide the current context, so those after it do not count.
        let documents: Vec<Document> = self.documents().map_while(|it| it).collect();
        let find = |list, name| documents.iter().find_map(|it| it.find(list, name));
        let context = documents.iter().find_map(Document::current_context)?;
        let cluster = find("contexts", context)?["context"]["cluster"].as_str()?;
        let server = find("clusters", cluster)?["cluster"]["server"].as_str()?;
        let merged_as = cluster.strip_prefix(PREFIX).map(str::to_owned);
        let is_printed = cluster == PRINTED_NAME && server.starts_with(LOOPBACK);
        (merged_as.is_some() || is_printed).then(|| Target {
            merged_as,
            server: server.to_owned(),
        })
    }

    /// The contexts that Pintle has merged.
    pub(crate) fn merged_names(&self) -> Vec<String> {
        self.names_where(|_| true)
    }

    /// Those of them whose cluster has this CA (in base64) and this URL.
    pub(crate) fn merged_names_of(&self, ca: &str, server: &str) -> Vec<String> {
        self.names_where(|cluster| {
            cluster["certificate-authority-data"] == ca && cluster["server"] == server
        })
    }

    /// Whether the merged context `name` has another URL than `server`, or than any on loopback if that is unknown.
    pub(crate) fn leads_elsewhere(&self, name: &str, server: Option<&str>) -> bool {
        let others = self.names_where(|cluster| {
            let url = cluster["server"].as_str().unwrap_or_default();
            match server {
                Some(server) => url != server,
                None => !url.starts_with(LOOPBACK),
            }
        });
        others.iter().any(|other| other == name)
    }

    /// The name that the user has given the context that was merged as `name`. Of several, the current one counts.
    pub(super) fn renamed_context(&self, name: &str) -> Option<String> {
        let documents: Vec<Document> = self.documents().map_while(|it| it).collect();
        if documents.iter().any(|it| it.has_own(name)) {
            return None;
        }
        let entry = entry_name(name);
        let current = documents.iter().find_map(Document::current_context);
        let all = documents.iter().flat_map(Document::context_names);
        for candidate in current.into_iter().chain(all) {
            let visible = documents
                .iter()
                .find_map(|it| it.find("contexts", candidate));
            let body = visible.map(|it| &it["context"]);
            if body.is_some_and(|it| it["cluster"] == entry && it["user"] == entry) {
                return Some(candidate.to_owned());
            }
        }
        None
    }

    fn names_where(&self, is_wanted: impl Fn(&serde_json::Value) -> bool) -> Vec<String> {
        let mut names = Vec::new();
        let mut seen = BTreeSet::new();
        for document in self.documents().flatten() {
            let visible = document
                .own_names()
                .filter(|name| seen.insert((*name).to_owned()));
            let wanted = visible.filter(|name| {
                let entry = document.find("clusters", &entry_name(name));
                entry.is_some_and(|entry| is_wanted(&entry["cluster"]))
            });
            names.extend(wanted.map(str::to_owned));
        }
        names
    }

    pub(super) fn documents(&self) -> impl Iterator<Item = Option<Document>> {
        self.files().map(|file| file.as_caller(|| file.read()).ok())
    }
}
