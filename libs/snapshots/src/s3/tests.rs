use std::fs;
use std::path::Path;
use std::time::Duration;

use super::flags::Lookup;
use harness::bucket as mock;
use indicatif::ProgressBar;

use super::{S3, S3Flags, credentials};

fn flags(endpoint: &str, dir: &Path, credentials: &str) -> S3Flags {
    fs::write(dir.join("credentials"), credentials).unwrap();
    S3Flags {
        bucket: Some("backups".into()),
        endpoint: Some(endpoint.into()),
        prefix: Some("/site/a/".into()),
        credentials_file: Some(dir.join("credentials")),
        ..S3Flags::default()
    }
}

fn client(endpoint: &str, dir: &Path, credentials: &str) -> S3 {
    let s3 = flags(endpoint, dir, credentials).client().unwrap().unwrap();
    S3 {
        part_bytes: 1000,
        backoff: s3.backoff.with_min_delay(Duration::ZERO),
        ..s3
    }
}

#[tokio::test]
async fn files_are_uploaded_in_parts_listed_in_pages_and_downloaded() {
    let ((endpoint, state), dir) = (mock::start(), tempfile::tempdir().unwrap());
    let s3 = client(&endpoint, dir.path(), mock::CREDENTIALS);
    let (file, progress) = (dir.path().join("file"), ProgressBar::hidden());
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
    let ((endpoint, _state), dir) = (mock::start(), tempfile::tempdir().unwrap());
    let wrong = "AWS_ACCESS_KEY_ID=unknown\nAWS_SECRET_ACCESS_KEY=x\nAWS_SESSION_TOKEN=y";
    let error = client(&endpoint, dir.path(), wrong)
        .list()
        .await
        .unwrap_err();
    let expected = format!(
        "failed to list s3://backups/site/a/ at {endpoint}: 403 Forbidden: InvalidAccessKeyId"
    );
    assert_eq!(format!("{error:#}"), expected);
    let closed = format!("http://127.0.0.1:{}", harness::free_port().unwrap());
    let error = client(&closed, dir.path(), wrong).list().await.unwrap_err();
    assert!(!format!("{error:?}").contains("X-Amz"), "{error:?}");
}

#[tokio::test]
async fn transient_failures_are_retried_and_others_are_not() {
    let ((endpoint, state), dir) = (mock::start(), tempfile::tempdir().unwrap());
    let s3 = client(&endpoint, dir.path(), mock::CREDENTIALS);
    let (file, progress) = (dir.path().join("file"), ProgressBar::hidden());
    fs::write(&file, [7; 1500]).unwrap();
    for (request, failure, is_retried) in [
        ("PUT", (429, "TooManyRequests"), true),
        ("PUT", (400, "RequestTimeout"), true),
        ("POST uploadId", (200, "InternalError"), true),
        ("POST uploadId", (200, "InvalidPart"), false),
        ("PUT", (403, "AccessDenied"), false),
    ] {
        state.lock().failing = (request, 4);
        state.lock().failure = Some(failure);
        let uploaded = s3.upload(&file, "name", &progress).await;
        assert_eq!(uploaded.is_ok(), is_retried, "{failure:?}: {uploaded:?}");
        assert_eq!(state.lock().upload, None);
    }
    state.lock().truncated = 2;
    s3.download("name", &file, &progress).await.unwrap();
    assert_eq!(fs::read(&file).unwrap(), [7; 1500]);
}

#[tokio::test]
async fn uploads_that_are_dropped_or_abandoned_are_aborted() {
    let ((endpoint, state), dir) = (mock::start(), tempfile::tempdir().unwrap());
    let mut s3 = client(&endpoint, dir.path(), mock::CREDENTIALS);
    s3.backoff = s3.backoff.with_min_delay(Duration::from_secs(60));
    let (file, progress) = (dir.path().join("file"), ProgressBar::hidden());
    fs::write(&file, [7; 1500]).unwrap();
    state.lock().failing = ("partNumber=2", 1);
    // The mock serves one connection at a time, so the upload is dropped while it backs off, not within a request.
    let backs_off = async || state.lock().failing.1 == 0;
    tokio::select! {
        uploaded = s3.upload(&file, "name", &progress) => panic!("{uploaded:?}"),
        held = harness::eventually_async(Duration::from_secs(30), backs_off) => assert!(held),
    }
    assert_eq!(state.lock().upload, None);

    let key = "site/a/pintle-20260102T150405.000Z-scheduled-c-m.snapshot";
    state.lock().upload = Some(key.to_owned());
    s3.abort_uploads(|name| name.member == "other")
        .await
        .unwrap();
    assert!(state.lock().upload.is_some());
    s3.abort_uploads(|name| name.member == "m").await.unwrap();
    assert_eq!(state.lock().upload, None);
}

#[tokio::test]
async fn an_endpoint_that_is_named_like_the_bucket_is_probed() {
    for is_virtual_host in [true, false] {
        let ((endpoint, state), dir) = (mock::start(), tempfile::tempdir().unwrap());
        state.lock().is_virtual_host = is_virtual_host;
        let address = endpoint.trim_start_matches("http://").parse().unwrap();
        let endpoint = endpoint.replace("127.0.0.1", "backups.localhost");
        let mut s3 = client(&endpoint, dir.path(), mock::CREDENTIALS);
        let tls = tls::HttpsOptions::default().client_config().unwrap();
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .no_proxy();
        s3.http = http.resolve("backups.localhost", address).build().unwrap();
        let file = dir.path().join("credentials");
        s3.upload(&file, "name", &ProgressBar::hidden())
            .await
            .unwrap();
        assert_eq!(Vec::from_iter(state.lock().objects.keys()), ["site/a/name"]);
    }
}

#[test]
fn the_address_follows_the_region_and_the_lookup_type() {
    let dir = tempfile::tempdir().unwrap();
    for (endpoint, region, bucket_lookup_type, expected) in [
        (
            None,
            "eu-west-1",
            None,
            "https://backups.s3.eu-west-1.amazonaws.com/",
        ),
        (
            None,
            "cn-north-1",
            None,
            "https://backups.s3.cn-north-1.amazonaws.com.cn/",
        ),
        (
            None,
            "eu-west-1",
            Some(Lookup::Path),
            "https://s3.eu-west-1.amazonaws.com/backups/",
        ),
        (
            Some("s3.example"),
            "any",
            None,
            "https://s3.example/backups/",
        ),
        (
            Some("s3.example"),
            "any",
            Some(Lookup::Dns),
            "https://backups.s3.example/",
        ),
        (
            Some("127.0.0.1"),
            "any",
            Some(Lookup::Dns),
            "needs a host name",
        ),
        (None, "s3.example/", None, "not the name of a region"),
    ] {
        let flags = S3Flags {
            endpoint: endpoint.map(str::to_owned),
            region: Some(region.to_owned()),
            bucket_lookup_type,
            ..flags("", dir.path(), mock::CREDENTIALS)
        };
        let found = match flags.client() {
            Ok(s3) => s3.unwrap().configured.base_url().to_string(),
            Err(error) => error.to_string(),
        };
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn invalid_flags_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let valid = || flags("127.0.0.1:9000", dir.path(), mock::CREDENTIALS);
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
                ca_file: Some(dir.path().join("none")),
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

#[test]
fn mutated_credentials_take_nothing_from_another_profile() {
    let seeds = [
        "[ default ]\r\naws_access_key_id = id\r\naws_secret_access_key = word==\r\n",
        "\u{feff}AWS_ACCESS_KEY_ID='id'\nAWS_SECRET_ACCESS_KEY=\"word\"\nAWS_SESSION_TOKEN=t\n",
    ];
    let other = "[other]\naws_access_key_id=x\naws_secret_access_key=y\naws_session_token=z";
    let read = |text: &str| {
        let found = credentials::parse(text, "default")?;
        assert!(!found.key().is_empty() && !found.secret().is_empty());
        Some(
            [Some(found.key()), Some(found.secret()), found.token()]
                .map(|it| it.map(str::to_owned)),
        )
    };
    assert!(seeds.iter().all(|it| read(it).is_some()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let text = String::from_utf8_lossy(bytes);
        assert_eq!(read(&format!("{text}\n{other}")), read(&text));
    });
}
