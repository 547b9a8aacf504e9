use super::Reference;

const DIGEST: &str = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

fn complete(text: &str) -> String {
    Reference::parse(text)
        .map(|reference| reference.to_string())
        .unwrap_or_else(|error| error.to_string())
}

#[test]
fn names_are_normalized_as_in_containerd() {
    for (given, expected) in [
        ("busybox", "docker.io/library/busybox:latest"),
        ("busybox:1.36", "docker.io/library/busybox:1.36"),
        ("rancher/pause", "docker.io/rancher/pause:latest"),
        ("index.docker.io/a", "docker.io/library/a:latest"),
        ("docker.io/a/b:c", "docker.io/a/b:c"),
        ("localhost/pause:3.10", "localhost/pause:3.10"),
        ("localhost:5000/a", "localhost:5000/a:latest"),
        ("127.0.0.1:5000/a/b:1", "127.0.0.1:5000/a/b:1"),
        ("[::1]:5000/a", "[::1]:5000/a:latest"),
        ("registry.k8s.io/pause:3.10", "registry.k8s.io/pause:3.10"),
        ("a__b/c--d.e", "docker.io/a__b/c--d.e:latest"),
    ] {
        assert_eq!(complete(given), expected, "{given}");
    }
}

#[test]
fn a_digest_outweighs_a_tag() {
    assert_eq!(
        complete(&format!("busybox:1.36@{DIGEST}")),
        format!("docker.io/library/busybox@{DIGEST}")
    );
}

#[test]
fn invalid_references_are_rejected() {
    for invalid in [
        "",
        ":tag",
        "a:",
        "a/",
        "/a",
        "a//b",
        "a___b",
        "a..b",
        "-a",
        "a b",
        "a@sha256:1",
        "../../etc",
        "host:99999/a",
        &DIGEST[7..],
        &format!("a:{}", "t".repeat(129)),
        &"a".repeat(300),
    ] {
        assert!(Reference::parse(invalid).is_err(), "{invalid}");
    }
    assert_eq!(
        complete("nginx:latest:oops"),
        "failed to parse image reference \"nginx:latest:oops\": invalid reference format"
    );
    assert!(complete("Nginx").ends_with("repository name must be lowercase"));
}

#[test]
fn mutated_references_round_trip() {
    let pinned = format!("registry.example:5000/team/app:v1.2@{DIGEST}");
    let seeds = [
        "web",
        "index.docker.io/a__b/c--d:1_x",
        "[::1]:5000/a.b",
        pinned.as_str(),
    ];
    assert!(seeds.iter().all(|it| Reference::parse(it).is_ok()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        if let Ok(reference) = Reference::parse(&String::from_utf8_lossy(bytes)) {
            assert_eq!(Reference::parse(&reference.to_string()).unwrap(), reference);
        }
    });
}
