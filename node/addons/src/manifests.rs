//! The manifests directory: its files are applied with server-side apply, at start and when they change.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use kube::Client;
use kube::api::{Patch, PatchParams};
use reconcile::client::REQUEST_TIMEOUT;
use reconcile::discovery::{self, Catalog};
use reconcile::{call, informer};
use serde_json::Value;

use crate::directory;

const FIELD_MANAGER: &str = "pintle-manifests";

/// Applies the directory's manifests for as long as it is polled. Objects stay when their file is removed.
pub async fn follow(client: &Client, path: &Path) {
    let apply = |file| apply_file(client, file);
    directory::follow(path, &[".yaml", ".yml", ".json"], "apply manifest", apply).await;
}

/// Applies nothing of a file that does not parse. Otherwise tries all objects, since one may need a later one.
async fn apply_file(client: &Client, file: PathBuf) -> anyhow::Result<()> {
    let mut objects = parse(&osutil::fs::read_to_string(&file)?)?;
    objects.sort_by_key(|it| it["kind"] != "Namespace");
    let catalog = discovery::discover(client).await?;
    let mut errors = Vec::new();
    for object in &objects {
        if let Err(error) = apply(client, &catalog, object).await {
            let (kind, name) = (call::text(object, "/kind"), name(object));
            errors.push(format!("{kind} {name}: {error:#}"));
        }
    }
    ensure!(errors.is_empty(), errors.join("; "));
    tracing::info!(file = %file.display(), objects = objects.len(), "applied manifest");
    Ok(())
}

async fn apply(client: &Client, catalog: &Catalog, object: &Value) -> anyhow::Result<()> {
    let api_version = call::text(object, "/apiVersion");
    let resource = catalog.by_kind(api_version, call::text(object, "/kind"));
    let resource = resource.with_context(|| format!("{api_version} has no such kind"))?;
    let namespace = match call::text(object, "/metadata/namespace") {
        _ if !resource.namespaced => "",
        "" => "default",
        given => given,
    };
    let mut parts = [namespace, name(object)].into_iter();
    ensure!(
        !parts.any(|it| it.contains(['/', '?', '#', '%']) || it == ".."),
        "invalid name or namespace"
    );
    let api = informer::lenient_api(client, resource, namespace);
    let params = PatchParams::apply(FIELD_MANAGER).force();
    let patch = Patch::Apply(object);
    call::within(REQUEST_TIMEOUT, api.patch(name(object), &params, &patch)).await?;
    Ok(())
}

fn name(object: &Value) -> &str {
    call::text(object, "/metadata/name")
}

/// The objects of a file with YAML documents, or with JSON. Lists are flattened.
fn parse(text: &str) -> anyhow::Result<Vec<Value>> {
    // Files that were joined keep their byte-order marks.
    let text = &text
        .trim_start_matches('\u{feff}')
        .replace("\n\u{feff}", "\n");
    let json: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(text)
        .into_iter()
        .collect();
    let documents = match json {
        Ok(documents) => documents,
        Err(_) => parse_yaml(text)?,
    };
    let mut objects = Vec::new();
    for mut document in documents.into_iter().filter(|it| !it.is_null()) {
        let is_list = call::text(&document, "/kind").ends_with("List");
        match document.get_mut("items").and_then(Value::as_array_mut) {
            Some(items) if is_list => objects.append(items),
            _ => objects.push(document),
        }
    }
    for (number, object) in (1..).zip(&objects) {
        let required = ["/apiVersion", "/kind", "/metadata/name"];
        if let Some(field) = required.iter().find(|it| call::text(object, it).is_empty()) {
            bail!("object {number} has no {}", field[1..].replace('/', "."));
        }
    }
    Ok(objects)
}

/// Reads YAML as the API server does, which differs from YAML 1.2 in values such as `0644` and `yes`.
fn parse_yaml(text: &str) -> anyhow::Result<Vec<Value>> {
    let mut documents = vec![String::new()];
    for line in text.split_inclusive('\n') {
        let rest = line.strip_prefix("---");
        match rest.filter(|it| it.chars().next().is_none_or(char::is_whitespace)) {
            Some(rest) => documents.push(rest.to_owned()),
            None => documents
                .last_mut()
                .into_iter()
                .for_each(|it| it.push_str(line)),
        }
    }
    let parse = |(number, document): (u32, &String)| {
        let converted = api::wire::yaml::to_json(document.as_bytes());
        let (json, _) = converted.with_context(|| format!("document {number}"))?;
        Ok(serde_json::from_slice(&json)?)
    };
    (1..).zip(&documents).map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_lists_and_json_streams_are_flattened() {
        let object = |name| {
            format!(r#"{{"apiVersion":"v1","kind":"Secret","metadata":{{"name":"{name}"}}}}"#)
        };
        let (a, b) = (object("a"), object("b"));
        for text in [
            format!("\u{feff}# header\r\n---\r\n{a}\r\n--- # second\r\n{b}\r\n---\r\n"),
            format!("{a}\n{b}"),
            format!("\u{feff}{a}\n\u{feff}---\n\u{feff}{b}\n"),
            format!("kind: List\nitems:\n- {a}\n- {b}\n"),
        ] {
            let objects = parse(&text).unwrap();
            assert_eq!(
                objects.iter().map(name).collect::<Vec<_>>(),
                ["a", "b"],
                "{text}"
            );
        }
    }

    #[test]
    fn a_parse_error_names_its_position() {
        let error = |text| format!("{:#}", parse(text).unwrap_err());
        assert_eq!(
            error("apiVersion: v1\nkind: Pod\n"),
            "object 1 has no metadata.name"
        );
        assert!(error("a: b\n---\na: [").starts_with("document 2: "));
    }
}
