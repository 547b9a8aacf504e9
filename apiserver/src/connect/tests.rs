//! Tests of the routing and query logic, without a backend.

use serde_json::json;

use super::container::select;
use super::forward::split;
use super::location::is_allowed;
use super::query;
use super::redirect::rewrite;
use crate::chain::query::Query;

#[test]
fn container_selection() {
    let one = json!({"metadata": {"name": "p"}, "spec": {"containers": [{"name": "a"}]}});
    let two = json!({"metadata": {"name": "p"}, "spec": {
        "initContainers": [{"name": "i"}], "containers": [{"name": "a"}, {"name": "b"}],
        "ephemeralContainers": [{"name": "e"}]}});
    assert_eq!(select(&one, "").unwrap(), "a");
    assert_eq!(select(&two, "e").unwrap(), "e");
    assert_eq!(
        select(&two, "").unwrap_err().message,
        "a container name must be specified for pod p, choose one of: [i a b e]"
    );
    assert_eq!(
        select(&one, "x").unwrap_err().message,
        "container x is not valid for pod p"
    );
    let none = json!({"metadata": {"name": "p"}, "spec": {}});
    assert_eq!(
        select(&none, "").unwrap_err().message,
        "a container name must be specified for pod p"
    );
}

#[test]
fn kubelet_query_parameters() {
    let requested = Query::read("container=c&follow=true&tailLines=5&timestamps=1&previous=false");
    assert_eq!(
        query::log(&requested, "p").unwrap(),
        "follow=true&tailLines=5&timestamps=true"
    );
    let requested = Query::read("command=echo&command=a%20b&stdin=1&stdout=true&tty=false");
    assert_eq!(
        query::run(&requested, "exec"),
        "command=echo&command=a+b&input=1&output=1"
    );
    assert_eq!(
        query::ports(&Query::read("ports=80&ports=81")),
        "port=80%2C81"
    );
}

#[test]
fn invalid_log_options_are_rejected() {
    let refused = |text: &str| query::log(&Query::read(text), "p").unwrap_err();
    let status = refused("tailLines=-1&limitBytes=0");
    assert_eq!(status.code, 422);
    assert!(
        status
            .message
            .contains("tailLines: Invalid value: -1: must be greater than or equal to 0"),
        "{}",
        status.message
    );
    assert!(
        status
            .message
            .contains("limitBytes: Invalid value: 0: must be greater than 0")
    );
    let status = refused("sinceSeconds=3&sinceTime=2026-01-02T03:04:05Z");
    assert!(
        status
            .message
            .contains("at most one of `sinceTime` or `sinceSeconds`")
    );
}

#[test]
fn proxy_paths_are_split() {
    let pod = "/api/v1/namespaces/proxy/pods/proxy/proxy";
    assert_eq!(split(pod, true), (pod, ""));
    assert_eq!(split(&format!("{pod}/"), true), (pod, "/"));
    assert_eq!(split(&format!("{pod}/a/b/"), true), (pod, "/a/b/"));
    let node = "/api/v1/nodes/n:10250/proxy";
    assert_eq!(split(&format!("{node}/logs/"), false), (node, "/logs/"));
}

#[test]
fn redirects_are_rewritten() {
    let result = |location: &str| rewrite(location, "/api/proxy", "10.0.0.1:80", "api:6443");
    assert_eq!(result("/login?a=b"), "/api/proxy/login?a=b");
    assert_eq!(result("http://10.0.0.1:80/x/"), "/api/proxy/x/");
    assert_eq!(result("next"), "next");
    assert_eq!(result("https://example.com/x"), "https://example.com/x");
    assert_eq!(result("/api/proxy/there"), "/api/proxy/there");
}

#[test]
fn disallowed_proxy_addresses() {
    for address in [
        "127.0.0.1",
        "::1",
        "169.254.169.254",
        "0.0.0.0",
        "224.0.0.1",
        "",
        "host",
    ] {
        assert!(!is_allowed(address), "{address}");
    }
    assert!(is_allowed("10.1.2.3") && is_allowed("fd00::1"));
}
