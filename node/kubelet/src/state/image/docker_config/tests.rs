use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use super::{DockerConfig, is_denied};

/// `config.json` and `.dockercfg` in a directory that also holds the helpers.
fn config(directory: &Path, content: &Value) -> DockerConfig {
    fs::write(directory.join("config.json"), content.to_string()).unwrap();
    let path = format!("{}:/usr/bin:/bin", directory.display());
    DockerConfig {
        helper_environment: Some([("PATH".to_owned(), path)].into()),
        helper_timeout: Duration::from_secs(60),
        files: ["missing/config.json", "config.json", ".dockercfg"]
            .map(|it| directory.join(it))
            .into(),
    }
}

/// A child process writes the file: an open descriptor in this one could make another thread's exec fail.
fn helper(directory: &Path, name: &str, script: &str) {
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
    let path = directory.join(format!("docker-credential-{name}"));
    let status = Command::new("sh")
        .args(["-c", write])
        .arg(path)
        .arg(script)
        .status();
    assert!(status.unwrap().success());
}

/// `user:password:token` of each match, and the error.
async fn found(config: &DockerConfig, image: &str) -> String {
    let found = config.credentials(image).await;
    let auths = found.auths.iter();
    let auths = auths.map(|it| format!("{}:{}:{}", it.username, it.password, it.identity_token));
    auths.chain(found.error).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn logins_are_found_in_the_first_file_that_has_one() {
    let directory = tempfile::tempdir().unwrap();
    let auths = json!({
        "https://index.docker.io/v1/": {"auth": "aHViOnB3"},
        "token.example": {"auth": "dXNlcjo=", "identitytoken": "refresh"},
    });
    let config = config(directory.path(), &json!({"auths": auths}));
    let legacy =
        json!({"old.example:5000": {"auth": "b2xkOnB3"}, "docker.io": {"auth": "b2xkOnB3"}});
    fs::write(directory.path().join(".dockercfg"), legacy.to_string()).unwrap();
    for (image, expected) in [
        ("nginx", "hub:pw:"),
        ("index.docker.io/team/x:1", "hub:pw:"),
        ("token.example/x:1", "::refresh"),
        ("old.example:5000/x:1", "old:pw:"),
        ("old.example/x:1", ""),
    ] {
        assert_eq!(found(&config, image).await, expected, "{image}");
    }
    fs::write(directory.path().join("config.json"), "{").unwrap();
    let broken = found(&config, "nginx").await;
    assert!(broken.starts_with("old:pw: failed to read /"), "{broken}");
}

#[tokio::test]
async fn helpers_are_chosen_by_registry() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    helper(
        directory,
        "store",
        r#"echo "{\"Username\": \"$1\", \"Secret\": \"$(cat)\"}""#,
    );
    helper(
        directory,
        "token",
        r#"echo '{"Username": "<token>", "Secret": "refresh"}'"#,
    );
    helper(
        directory,
        "empty",
        "echo credentials not found in native keychain; exit 1",
    );
    let helpers = json!({"token.example": "token", "empty.example": "empty"});
    let config = config(
        directory,
        &json!({"credsStore": "store", "credHelpers": helpers}),
    );
    for (image, expected) in [
        ("nginx", "get:https://index.docker.io/v1/:"),
        ("a.example:5000/x", "get:a.example:5000:"),
        ("token.example/x", "::refresh"),
        ("empty.example/x", ""),
    ] {
        assert_eq!(found(&config, image).await, expected, "{image}");
    }
}

#[tokio::test]
async fn a_broken_helper_yields_an_error_without_secrets() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    helper(directory, "garbage", r#"echo '"hunter2"'"#);
    helper(directory, "endless", "yes");
    helper(directory, "locked", "echo the keyring is locked; exit 1");
    helper(directory, "hanging", "sleep 600 & wait");
    for (name, expected) in [
        (
            "garbage",
            "its output is not a JSON object with Username and Secret",
        ),
        ("endless", "its output is too large"),
        ("locked", "the keyring is locked"),
        ("hanging", "no response within 100ms"),
        ("absent", "No such file or directory (os error 2)"),
        ("../x", "its name is a path"),
    ] {
        let mut config = config(directory, &json!({"credsStore": name}));
        if name == "hanging" {
            config.helper_timeout = Duration::from_millis(100);
        }
        let expected = format!("credential helper docker-credential-{name} failed: {expected}");
        assert_eq!(found(&config, "nginx").await, expected);
    }
}

#[test]
fn the_runtimes_verdict_on_access_beats_its_message() {
    let mut error = tonic::Status::unknown("failed to pull forbidden-planet: timeout");
    assert!(is_denied(&error));
    error
        .metadata_mut()
        .insert("pintle-pull-denied", "false".parse().unwrap());
    assert!(!is_denied(&error));
}
