use super::*;

#[test]
fn labels_and_subdomains() {
    assert_eq!(label("web-1"), [""; 0]);
    assert_eq!(label("a.b"), ["must not contain dots"]);
    assert_eq!(
        label("A"),
        [
            "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"
        ]
    );
    assert_eq!(
        label(&"a".repeat(64)),
        ["must be no more than 63 characters"]
    );
    assert_eq!(label_1035("1a").len(), 1);
    assert_eq!(subdomain("a.b-c.1"), [""; 0]);
    assert!(subdomain("a..b")[0].contains("(e.g. 'example.com', regex used for validation is"));
    assert_eq!(wildcard_subdomain("*.a.b"), [""; 0]);
    assert_eq!(wildcard_subdomain("a.b").len(), 1);
}

#[test]
fn a_name_prefix_may_end_in_a_dash() {
    assert_eq!(is_label_name("web-", true), [""; 0]);
    assert_eq!(is_label_name("web-", false).len(), 1);
    assert_eq!(is_label_name("-", true).len(), 1);
    assert_eq!(is_subdomain_name("a.b-", true), [""; 0]);
    assert_eq!(path_segment("..", false), ["may not be '..'"]);
    assert_eq!(
        path_segment("a/%", false),
        ["may not contain '/'", "may not contain '%'"]
    );
    assert_eq!(path_segment("system:node", false), [""; 0]);
}

#[test]
fn ports_percents_and_keys() {
    assert_eq!(port(0), ["must be between 1 and 65535, inclusive"]);
    assert_eq!(port_name("http"), [""; 0]);
    assert_eq!(
        port_name("--1"),
        [
            "must contain at least one letter (a-z)",
            "must not contain consecutive hyphens",
            "must not begin or end with a hyphen"
        ]
    );
    assert_eq!(percent("25%"), [""; 0]);
    assert_eq!(percent("%").len(), 1);
    assert_eq!(config_key("..a"), ["must not start with '..'"]);
    assert_eq!(config_key("a/b").len(), 1);
    assert_eq!(env_var("A B"), [""; 0]);
    assert_eq!(env_var("A=B").len(), 1);
    assert_eq!(c_identifier("_a1"), [""; 0]);
    assert_eq!(c_identifier("1a").len(), 1);
    assert_eq!(http_header("X-A"), [""; 0]);
    assert_eq!(http_header("X_A").len(), 1);
}
