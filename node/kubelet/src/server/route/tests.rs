//! Tests of the paths that kube-apiserver requests.

use http::{Method, StatusCode};

use super::{Handlers, Route, target};

#[test]
fn paths_map_to_their_routes() {
    let get = |path| Route::of(&Method::GET, path);
    assert_eq!(get("/pods"), Ok(Route::Pods));
    assert_eq!(get("/runningpods/"), Ok(Route::RunningPods));
    assert_eq!(get("/logs/a/b"), Ok(Route::Files("/a/b")));
    assert_eq!(get("/logs/"), Ok(Route::Files("/")));
    assert_eq!(
        get("/exec/n/p/c"),
        Ok(Route::Exec(target("n", "p", "", "c")))
    );
    let with_uid = Route::Attach(target("n", "p", "u", "c"));
    assert_eq!(get("/attach/n/p/u/c"), Ok(with_uid));
    let ports = Route::Forward(target("n", "p", "u", ""));
    assert_eq!(get("/portForward/n/p/u"), Ok(ports));
    assert_eq!(get("/metrics/resource"), Ok(Route::Resource));
}

#[test]
fn unknown_paths_and_unsupported_methods_are_rejected() {
    let code = |method: &Method, path| Route::of(method, path).unwrap_err().code;
    assert_eq!(code(&Method::GET, "/"), StatusCode::NOT_FOUND);
    assert_eq!(code(&Method::GET, "/exec/n/p"), StatusCode::NOT_FOUND);
    assert_eq!(code(&Method::GET, "/exec/n/p/u/c/x"), StatusCode::NOT_FOUND);
    let rejection = StatusCode::METHOD_NOT_ALLOWED;
    assert_eq!(code(&Method::POST, "/pods"), rejection);
    assert_eq!(code(&Method::GET, "/run/n/p/c"), rejection);
}

#[test]
fn handlers_that_are_switched_off_refuse_their_routes() {
    for (method, path, expected) in [
        (Method::GET, "/logs/syslog", [200, 405, 405]),
        (Method::GET, "/containerLogs/n/p/c", [200, 200, 405]),
        (Method::GET, "//exec/n/p/c", [200, 200, 405]),
        (Method::POST, "/attach/n/p/c", [200, 200, 405]),
        (Method::POST, "/run/n/p/c", [200, 200, 405]),
        (Method::POST, "/portForward/n/p", [200, 200, 405]),
        (Method::GET, "/runningpods/", [200, 200, 405]),
        (Method::GET, "/configz", [200, 200, 404]),
        (Method::GET, "/pods", [200, 200, 200]),
        (Method::GET, "/metrics/resource", [200, 200, 200]),
    ] {
        let codes =
            [Handlers::All, Handlers::NoSystemLogs, Handlers::NoDebugging].map(|handlers| {
                let route = Route::of(&method, path).and_then(|it| it.if_enabled(handlers));
                route.err().map_or(200, |reply| reply.code.as_u16())
            });
        assert_eq!(codes, expected, "{path}");
    }
}
