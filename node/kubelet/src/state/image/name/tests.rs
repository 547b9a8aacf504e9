use super::{registry, with_tag};

#[test]
fn untagged_names_get_the_default_tag() {
    let digest = format!("nginx@sha256:{}", "a".repeat(64));
    for (name, expected) in [
        ("nginx", "nginx:latest"),
        ("nginx:1.27", "nginx:1.27"),
        ("localhost:5000/a/b", "localhost:5000/a/b:latest"),
        ("registry.k8s.io/pause:3.10", "registry.k8s.io/pause:3.10"),
        (digest.as_str(), digest.as_str()),
    ] {
        assert_eq!(with_tag(name).as_deref(), Ok(expected));
    }
}

#[test]
fn invalid_names_are_rejected() {
    for name in [
        "",
        "nginx:",
        "a b",
        "-x",
        "foo//bar",
        "nginx:la test",
        "nginx@sha256:1",
    ] {
        assert!(with_tag(name).is_err(), "{name:?}");
    }
    let text = "couldn't parse image name \"Foo/bar\": invalid reference format: repository name must be lowercase";
    assert_eq!(with_tag("Foo/bar"), Err(text.to_owned()));
}

#[test]
fn registries() {
    for (name, expected) in [
        ("nginx", "docker.io"),
        ("library/nginx", "docker.io"),
        ("quay.io/x/y", "quay.io"),
        ("localhost/x", "localhost"),
        ("127.0.0.1:5000/x", "127.0.0.1:5000"),
    ] {
        assert_eq!(registry(name), expected);
    }
}
