//! Warnings about the files of a volume whose paths overlap.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Map, Value};

use super::MAX_WARNINGS;
use crate::status::text::quote;
use crate::unstructured::{is_set, items, map, text};

/// Linux's limit for a path, and Kubernetes' for a name.
const MAX_PATH: usize = 4096;
const MAX_NAME: usize = 253;

/// Where files come from: a kind, and the name of an object of it.
#[derive(Clone, Copy)]
struct Source<'a>(&'static str, Option<&'a Value>);

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(name) = self.1 else {
            return f.write_str(self.0);
        };
        let name: String = text(name).chars().take(MAX_NAME).collect();
        write!(f, "{} {}", self.0, quote(&name))
    }
}

/// A path, and its source if the volume has several.
struct File<'a>(&'a str, Option<Source<'a>>);

impl fmt::Display for File<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quote(self.0))?;
        self.1.map_or(Ok(()), |source| write!(f, " ({source})"))
    }
}

/// The files of a volume so far.
struct Files<'a> {
    volume: &'a Value,
    source: Source<'a>,
    all: Vec<File<'a>>,
    by_path: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> Files<'a> {
    fn new(volume: &'a Value, source: Source<'a>) -> Self {
        Self {
            volume,
            source,
            all: Vec::new(),
            by_path: BTreeMap::new(),
        }
    }

    fn add_items(&mut self, of: &'a Value, source: Option<Source<'a>>, all: &mut Vec<String>) {
        for item in items(&of["items"]) {
            self.add(&item["path"], source, all);
        }
    }

    fn add(&mut self, path: &'a Value, source: Option<Source<'a>>, all: &mut Vec<String>) {
        let path = text(path).trim_end_matches('/');
        if path.is_empty() || path.len() > MAX_PATH || all.len() >= MAX_WARNINGS {
            return;
        }
        let file = File(path, source);
        for other in self.overlapping(path).take(MAX_WARNINGS) {
            let (name, what) = (quote(text(&self.volume["name"])), self.source);
            all.push(format!(
                "volume {name} ({what}): overlapping paths: {file} with {other}"
            ));
        }
        self.by_path.entry(path).or_default().push(self.all.len());
        self.all.push(file);
    }

    /// The files at, above or below a path, in the order in which they were added.
    fn overlapping(&self, path: &'a str) -> impl Iterator<Item = &File<'a>> {
        let above = path.match_indices('/').map(|(end, _)| &path[..end]);
        let above = above.filter_map(|it| self.by_path.get(it));
        let extensions = self.by_path.range(path..);
        let extensions = extensions.map_while(|(it, files)| Some((it.strip_prefix(path)?, files)));
        let others = extensions.filter(|(rest, _)| rest.is_empty() || rest.starts_with('/'));
        let mut found = Vec::from_iter(above.chain(others.map(|(_, it)| it)).flatten());
        found.sort_unstable();
        found.into_iter().map(|index| &self.all[*index])
    }
}

pub(super) fn overlaps(volume: &Value, all: &mut Vec<String>) {
    for (field, of) in map(volume) {
        let source = match field.as_str() {
            "configMap" => Source("ConfigMap", Some(&of["name"])),
            "secret" => Source("Secret", Some(&of["secretName"])),
            "downwardAPI" => Source("DownwardAPI", None),
            _ => continue,
        };
        Files::new(volume, source).add_items(of, None, all);
    }
    let mut files = Files::new(volume, Source("Projected", None));
    for source in items(&volume["projected"]["sources"]) {
        if source.as_object().is_none_or(Map::is_empty) {
            let name = quote(text(&volume["name"]));
            all.push(format!("volume {name} (Projected) has no sources provided"));
        }
        add_projected(&mut files, source, all);
    }
}

fn add_projected<'a>(files: &mut Files<'a>, source: &'a Value, all: &mut Vec<String>) {
    let named = |kind, name| Some(Source(kind, Some(name)));
    let unnamed = |kind| Some(Source(kind, None));
    let (config_map, secret) = (&source["configMap"], &source["secret"]);
    let (downward, token) = (&source["downwardAPI"], &source["serviceAccountToken"]);
    let bundle = &source["clusterTrustBundle"];
    if is_set(&config_map["items"]) {
        files.add_items(config_map, named("ConfigMap", &config_map["name"]), all);
    } else if is_set(&secret["items"]) {
        files.add_items(secret, named("Secret", &secret["name"]), all);
    } else if is_set(&downward["items"]) {
        files.add_items(downward, unnamed("DownwardAPI"), all);
    } else if is_set(token) {
        files.add(&token["path"], unnamed("ServiceAccountToken"), all);
    } else if is_set(bundle) {
        let name = bundle.get("name").unwrap_or(&bundle["signerName"]);
        files.add(&bundle["path"], named("ClusterTrustBundle", name), all);
    } else {
        for (field, what) in [
            ("certificateChainPath", "PodCertificate chain"),
            ("keyPath", "PodCertificate key"),
            ("credentialBundlePath", "PodCertificate credential bundle"),
        ] {
            files.add(&source["podCertificate"][field], unnamed(what), all);
        }
    }
}
