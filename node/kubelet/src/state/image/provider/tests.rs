use std::fs;
use std::path::Path;

use unenforced::Warnings;

use super::*;
use crate::base::credential_providers as config;

const VERSION: &str = "credentialprovider.kubelet.k8s.io/v1";

/// A provider that runs a shell script, with `changes` to its fields.
fn load(directory: &Path, script: &str, changes: Value) -> Result<Vec<Provider>, config::Error> {
    let mut provider = json!({
        "name": "sh", "args": ["-c", script], "apiVersion": VERSION, "defaultCacheDuration": "1h",
        "matchImages": ["eu-*.test", "docker.io/library"],
        "env": [{"name": "REQUESTS", "value": directory.join("requests")}],
    });
    provider
        .as_object_mut()
        .unwrap()
        .extend(changes.as_object().unwrap().clone());
    let file = json!({"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig", "providers": [provider]});
    fs::write(directory.join("a.json"), file.to_string()).unwrap();
    config::load(directory, Path::new("/bin"), &mut Warnings::default())
}

async fn credentials(plugin: &Plugin, image: &str) -> Credentials {
    let mut found = Credentials::default();
    plugin.add_credentials(image, &mut found).await;
    found
}

#[tokio::test]
async fn a_plugin_runs_for_matching_images_that_its_cache_does_not_cover() {
    for (scope, duration, expected) in [
        ("Global", None, "eu-1.test/a"),
        ("Registry", None, "eu-1.test/a docker.io/library/c"),
        ("Image", None, "eu-1.test/a eu-1.test/b docker.io/library/c"),
        (
            "Global",
            Some("0s"),
            "eu-1.test/a eu-1.test/a eu-1.test/b docker.io/library/c",
        ),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let response = json!({
            "kind": "CredentialProviderResponse", "apiVersion": VERSION, "cacheKeyType": scope, "cacheDuration": duration,
            "auth": {"*.test": {"username": "node", "password": "secret"}},
        });
        let script = format!("cat >>\"$REQUESTS\"; echo '{response}'");
        let plugin = Plugin::new(
            load(directory.path(), &script, json!({}))
                .unwrap()
                .remove(0),
        );
        let both = tokio::join!(
            credentials(&plugin, "eu-1.test/a:1"),
            credentials(&plugin, "eu-1.test/a:2")
        );
        for found in [both.0, both.1, credentials(&plugin, "eu-1.test/b:1").await] {
            assert_eq!(found.auths[0].password, "secret");
        }
        for image in [
            "c:1",
            "team/c:1",
            "us-1.test/a:1",
            "eu-1.test:5000/a:1",
            "eu-1.a.test/a:1",
        ] {
            assert!(
                credentials(&plugin, image).await.auths.is_empty(),
                "{image}"
            );
        }
        let requests = fs::read_to_string(directory.path().join("requests")).unwrap();
        let requests = requests
            .lines()
            .map(|it| serde_json::from_str::<Value>(it).unwrap());
        let images = Vec::from_iter(requests.map(|it| it["image"].as_str().unwrap().to_owned()));
        assert_eq!(images.join(" "), expected);
        assert_eq!(
            plugin.cached("eu-1.test/a", Instant::now() + Duration::from_secs(3600)),
            None
        );
    }
}

#[tokio::test]
async fn a_failure_is_reported_without_the_plugins_output() {
    for (script, timeout, expected) in [
        ("echo secret >&2; exit 3", TIMEOUT, "exit status: 3"),
        (r#"echo '{"cacheKeyType": "secret"}'"#, TIMEOUT, "is not a"),
        ("yes secret", TIMEOUT, "too large"),
        ("sleep 600", Duration::from_millis(50), "no response"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let mut plugin = Plugin::new(load(directory.path(), script, json!({})).unwrap().remove(0));
        plugin.timeout = timeout;
        let error = credentials(&plugin, "eu-1.test/a:1").await.error.unwrap();
        assert!(
            error.contains(expected) && !error.contains("secret"),
            "{error}"
        );
    }
}

#[test]
fn an_invalid_provider_is_an_error() {
    let directory = tempfile::tempdir().unwrap();
    for (changes, expected) in [
        (json!({"name": "../bin/sh"}), "file name"),
        (json!({"name": "no-such-plugin"}), "not an executable"),
        (json!({"apiVersion": "v1"}), "apiVersion"),
        (json!({"matchImages": []}), "matchImages"),
        (json!({"matchImages": ["a.test:*"]}), "matchImages"),
        (json!({"defaultCacheDuration": "soon"}), "soon"),
        (json!({"arguments": []}), "unknown field"),
    ] {
        let error = load(directory.path(), "", changes).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let needs_token = json!({"tokenAttributes": {"requireServiceAccount": true}});
    assert_eq!(load(directory.path(), "", needs_token).unwrap(), []);
}

#[test]
fn yaml_is_read_as_by_kubernetes() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("a.yaml");
    for args in ["args: ['no', '010']", "<<: {args: ['no', '010']}"] {
        let text = format!(
            "apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
- name: sh
  apiVersion: {VERSION}
  defaultCacheDuration: 1h
  matchImages: [a.test]
  tokenAttributes:
    requireServiceAccount: no
  {args}
"
        );
        fs::write(&path, text).unwrap();
        let providers = config::load(&path, Path::new("/bin"), &mut Warnings::default()).unwrap();
        assert_eq!(providers[0].args.as_ref().unwrap().join(" "), "no 010");
    }
}
