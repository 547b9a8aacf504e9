use proto::cri::AuthConfig;

use super::{Credentials, parse};

#[test]
fn challenges_are_read_with_and_without_quotes() {
    let header = r#"Bearer realm="https://auth.example/token?a=b,c",service=registry, scope="repository:a:pull,push""#;
    let challenge = parse(header).unwrap();
    assert_eq!(challenge.scheme, "Bearer");
    let parameters: Vec<_> = challenge
        .parameters
        .iter()
        .map(|(k, v)| format!("{k} {v}"))
        .collect();
    assert_eq!(
        parameters,
        [
            "realm https://auth.example/token?a=b,c",
            "service registry",
            "scope repository:a:pull,push"
        ]
    );
    assert_eq!(parse("Basic").unwrap().scheme, "Basic");
    assert_eq!(parse("Bearer realm=\"x"), None);
}

#[test]
fn credentials_are_sent_only_to_their_host() {
    let login = |server: &str, host: &str| {
        let auth = AuthConfig {
            username: "u".to_owned(),
            server_address: server.to_owned(),
            ..AuthConfig::default()
        };
        Credentials::of(&auth, host).unwrap() != Credentials::Anonymous
    };
    assert!(login("", "a.example"));
    assert!(login("https://a.example:5000/v2/", "a.example:5000"));
    assert!(login("https://index.docker.io/v1/", "registry-1.docker.io"));
    assert!(!login("a.example", "b.example"));
    assert!(!login("docker.io", "docker.io.example"));
    let invalid = AuthConfig {
        auth: "!".to_owned(),
        ..AuthConfig::default()
    };
    assert!(Credentials::of(&invalid, "a").is_err());
}

#[test]
fn mutated_challenges_round_trip() {
    let seeds = [
        r#"Bearer realm="https://auth.example/token",service=registry, scope="repository:a:pull""#,
        r#"Basic Realm="the \"inner\" \\ registry",charset=UTF-8"#,
    ];
    assert!(seeds.iter().all(|it| parse(it).is_some()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let Some(challenge) = parse(&String::from_utf8_lossy(bytes)) else {
            return;
        };
        let quoted = challenge.parameters.iter().map(|(key, value)| {
            let escaped = value.replace('\\', "\\\\").replace('"', "\\\"");
            format!("{key}=\"{escaped}\"")
        });
        let header = format!("Bearer {}", Vec::from_iter(quoted).join(","));
        assert_eq!(parse(&header).unwrap().parameters, challenge.parameters);
    });
}
