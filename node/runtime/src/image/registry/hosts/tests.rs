use std::path::Path;

use super::{Endpoint, endpoints, read};

fn urls(endpoints: &[Endpoint]) -> Vec<&str> {
    endpoints
        .iter()
        .map(|endpoint| endpoint.url.as_str())
        .collect()
}

#[test]
fn an_unconfigured_registry_is_its_own_endpoint() {
    let of = |host: &str| urls(&endpoints(None, host).unwrap()).join(" ");
    assert_eq!(of("registry.k8s.io"), "https://registry.k8s.io/v2");
    assert_eq!(of("docker.io"), "https://registry-1.docker.io/v2");
    for here in [
        "localhost:5000",
        "127.0.0.1:5000",
        "[::1]:5000",
        "localhost",
    ] {
        assert_eq!(of(here), format!("http://{here}/v2 https://{here}/v2"));
    }
}

#[test]
fn mirrors_come_first_and_in_the_order_of_the_file() {
    let text = r#"
        server = "https://registry.k8s.io"
        [host."http://z.example:5000"]
          capabilities = ["pull", "resolve"]
        [host."https://a.example/v2/cache"]
          capabilities = ["pull"]
          override_path = true
          skip_verify = true
          ca = ["one.pem", "/etc/two.pem"]
          [host."https://a.example/v2/cache".header]
            x-one = "1"
            x-two = ["2", "3"]
        [host."https://b.example/prefix/"]
        [host."https://push.example"]
          capabilities = ["push"]
    "#;
    let read = read(text, Path::new("/certs"), "registry.k8s.io").unwrap();
    assert_eq!(
        urls(&read),
        [
            "http://z.example:5000/v2",
            "https://a.example/v2/cache",
            "https://b.example/prefix/v2",
            "https://registry.k8s.io/v2"
        ]
    );
    assert!(read[0].mirror && read[0].resolves && !read[0].skip_verify);
    assert!(read[1].mirror && !read[1].resolves && read[1].skip_verify);
    assert_eq!(
        read[1].authorities,
        [Path::new("/certs/one.pem"), Path::new("/etc/two.pem")]
    );
    let headers: Vec<_> = read[1]
        .headers
        .iter()
        .map(|(k, v)| format!("{k}={v}"))
        .collect();
    assert_eq!(headers, ["x-one=1", "x-two=2", "x-two=3"]);
    assert!(!read[3].mirror);
}

#[test]
fn the_directory_is_that_of_the_host_or_the_default_one() {
    let root = tempfile::tempdir().unwrap();
    let write = |name: &str, url: &str| {
        let directory = root.path().join(name);
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(directory.join("hosts.toml"), format!("[host.{url:?}]\n")).unwrap();
    };
    write("_default", "http://all");
    write("a.example:5000", "http://mirror");
    write("b.example_5000_", "http://other");
    let first = |host| endpoints(Some(root.path()), host).unwrap().remove(0).url;
    assert_eq!(first("a.example:5000"), "http://mirror/v2");
    assert_eq!(first("b.example:5000"), "http://other/v2");
    assert_eq!(first("c.example"), "http://all/v2");
}

#[test]
fn an_invalid_hosts_file_is_an_error() {
    for invalid in ["server =", "[host.\"ftp://x\"]", "server = \"https:///x\""] {
        assert!(read(invalid, Path::new("/"), "x").is_err(), "{invalid}");
    }
}

#[test]
fn top_level_options_without_a_server_apply_to_the_registry_itself() {
    let found = read("ca = \"own.pem\"", Path::new("/certs"), "registry.example").unwrap();
    assert_eq!(urls(&found), ["https://registry.example/v2"]);
    assert_eq!(found[0].authorities, [Path::new("/certs/own.pem")]);
    assert!(!found[0].mirror);
}

#[test]
fn ignored_settings_yield_a_warning() {
    let root = tempfile::tempdir().unwrap();
    let text = "server = 'https://a'\nskip_verify = 'yes'\nca = ['a.crt']\n\
        [host.'https://m']\nclient = 7\noverride_path = true\nheader = { x = ['1'] }";
    for (name, text) in [("a/hosts.toml", text), ("a/a.crt", ""), ("b/ca.crt", "")] {
        let path = root.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let warnings = crate::image::check_registries(root.path());
    let lines = warnings.lines().join("\n");
    assert_eq!(
        lines.replace(root.path().to_str().unwrap(), ""),
        "/a/hosts.toml: host.\"https://m\".client has no effect: its value has the wrong type or place\n\
         /a/hosts.toml: skip_verify has no effect: its value has the wrong type or place"
    );
}

#[test]
fn client_certificates_are_files_or_pairs() {
    for (client, expected) in [
        ("'a.pem'", "/a.pem+/a.pem"),
        ("['a.pem', 'b.pem']", "/a.pem+/a.pem /b.pem+/b.pem"),
        ("[['a', 'a.key'], ['b', '']]", "/a+/a.key /b+/b"),
    ] {
        let found = read(&format!("client = {client}"), Path::new("/"), "x").unwrap();
        let pairs = found[0].identities.iter();
        let pairs = pairs.map(|(cert, key)| format!("{}+{}", cert.display(), key.display()));
        assert_eq!(pairs.collect::<Vec<_>>().join(" "), expected);
    }
}
