use std::fs;
use std::path::Path;

use super::{S3, S3Flags, credentials, mock};
use crate::snapshot::progress::Progress;

fn flags(endpoint: &str, folder: &Path, credentials: &str) -> S3Flags {
    fs::write(folder.join("credentials"), credentials).unwrap();
    S3Flags {
        bucket: Some("backups".into()),
        endpoint: Some(endpoint.into()),
        prefix: Some("/site/a/".into()),
        credentials_file: Some(folder.join("credentials")),
        ..S3Flags::default()
    }
}

fn client(endpoint: &str, folder: &Path, credentials: &str) -> S3 {
    let s3 = flags(endpoint, folder, credentials)
        .client()
        .unwrap()
        .unwrap();
    S3 {
        part_bytes: 1000,
        ..s3
    }
}

#[tokio::test]
async fn files_are_uploaded_in_parts_listed_in_pages_and_downloaded() {
    let ((endpoint, state), folder) = (mock::start(), tempfile::tempdir().unwrap());
    let s3 = client(&endpoint, folder.path(), mock::CREDENTIALS);
    let (file, progress) = (folder.path().join("file"), Progress::hidden());
    let name = |size: usize| format!("pintle-20260102T150405.000Z-manual-c-{size}.snapshot");
    state.lock().failing = ("partNumber=2", 1);
    state
        .lock()
        .objects
        .insert("site/a/pintle-notes".into(), Vec::new());
    let sizes = [1000, 1001, 3000];
    for size in sizes {
        let content: Vec<u8> = (0..size).map(|at| (at % 251) as u8).collect();
        fs::write(&file, &content).unwrap();
        s3.upload(&file, &name(size), &progress).await.unwrap();
        fs::remove_file(&file).unwrap();
        s3.download(&name(size), &file, &progress).await.unwrap();
        assert_eq!(fs::read(&file).unwrap(), content);
    }
    let listed = s3.list().await.unwrap().into_iter();
    let listed: Vec<_> = listed.map(|it| (it.0.to_string(), it.1)).collect();
    assert_eq!(listed, sizes.map(|size| (name(size), size as u64)));

    state.lock().failing = ("partNumber=2", usize::MAX);
    let error = s3.upload(&file, "failed", &progress).await.unwrap_err();
    assert!(format!("{error:#}").ends_with("SlowDown"), "{error:#}");
    assert!(state.lock().parts.is_empty());
    assert_eq!(state.lock().objects.len(), 4);
}

#[tokio::test]
async fn errors_name_the_cause_and_hold_no_credentials() {
    let ((endpoint, _state), folder) = (mock::start(), tempfile::tempdir().unwrap());
    let wrong = "AWS_ACCESS_KEY_ID=unknown\nAWS_SECRET_ACCESS_KEY=x\nAWS_SESSION_TOKEN=y";
    let error = client(&endpoint, folder.path(), wrong)
        .list()
        .await
        .unwrap_err();
    let expected = format!(
        "failed to list s3://backups/site/a/ at {endpoint}: 403 Forbidden: InvalidAccessKeyId"
    );
    assert_eq!(format!("{error:#}"), expected);
    let closed = format!("http://127.0.0.1:{}", harness::free_port().unwrap());
    let error = client(&closed, folder.path(), wrong)
        .list()
        .await
        .unwrap_err();
    assert!(!format!("{error:?}").contains("X-Amz"), "{error:?}");
}

#[test]
fn invalid_flags_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let valid = || flags("127.0.0.1:9000", folder.path(), mock::CREDENTIALS);
    let text = |it: &str| Some(it.to_owned());
    assert!(valid().client().is_ok());
    for (flags, expected) in [
        (
            S3Flags {
                bucket: None,
                ..valid()
            },
            "need --s3-bucket",
        ),
        (
            S3Flags {
                bucket: text("a/b"),
                ..valid()
            },
            "not the name of a bucket",
        ),
        (
            S3Flags {
                prefix: text("../b"),
                ..valid()
            },
            "must not contain",
        ),
        (
            S3Flags {
                endpoint: text("ftp://127.0.0.1"),
                ..valid()
            },
            "http or https URL",
        ),
        (
            S3Flags {
                endpoint: text("http://a:b@127.0.0.1"),
                ..valid()
            },
            "without credentials",
        ),
        (
            S3Flags {
                ca_file: Some(folder.path().join("none")),
                ..valid()
            },
            "failed to load the CAs",
        ),
    ] {
        let error = flags.client().err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let other = S3Flags {
        endpoint: text("127.0.0.1:9001"),
        ..S3Flags::default()
    };
    assert_eq!(other.clone().or(valid()), other);
    assert_eq!(S3Flags::default().or(valid()), valid());
}

#[test]
fn a_credentials_file_is_read_by_profile() {
    let text = "\u{feff}[default]\r\naws_access_key_id=a\r\naws_secret_access_key = b==\r\n# aws_access_key_id=c\r\n\
                [other]\r\naws_access_key_id = d\r\naws_secret_access_key = e\r\naws_session_token = f\r\n";
    let found = credentials::parse(text, "default").unwrap();
    assert_eq!(
        (found.key(), found.secret(), found.token()),
        ("a", "b==", None)
    );
    let found = credentials::parse(text, "other").unwrap();
    assert_eq!((found.key(), found.token()), ("d", Some("f")));
    assert!(credentials::parse(text, "missing").is_none());
}
