//! What the options do is tested in the gateway, with requests.

use super::*;

/// The greatest effect of `name=value` pairs.
fn effect(annotations: &str) -> Option<Effect> {
    let pairs: Vec<_> = annotations
        .split(' ')
        .map(|it| format!("{PREFIX}{it}"))
        .collect();
    let (_, findings) = Options::parse("ns", pairs.iter().map(|it| it.split_once('=').unwrap()));
    findings.first().map(|it| it.effect)
}

#[test]
fn a_protection_that_is_malformed_incomplete_or_unsupported_closes_the_ingress() {
    for annotations in [
        "auth-type=basic",
        "auth-secret=users",
        "auth-type=digest auth-secret=users",
        "auth-type=basic auth-secret=other/users",
        "auth-type=basic auth-secret=users auth-realm=a\r\nb",
        "auth-url=login",
        "auth-url=http://$http_x_login/",
        "auth-url=http://user@login/",
        "auth-url=http://login/$unknown",
        "auth-url=http://login auth-response-headers=Content-Length",
        "auth-url=http://login auth-snippet=x",
        "auth-signin=https://login",
        "auth-tls-verify-client=on",
        "auth-tls-secret=other/ca",
        "auth-tls-secret=ca auth-tls-match-cn=CN=(",
        "whitelist-source-range=10.0.0.0/33",
        "whitelist-source-range=,",
        "denylist-source-range=10.0.0.1;10.0.0.2",
        "backend-protocol=HTTPS proxy-ssl-verify=yes",
        "backend-protocol=HTTPS proxy-ssl-secret=other/key",
        "canary=yes",
        "configuration-snippet=x",
        "enable-global-auth=true",
        "ssl-passthrough=yes",
        "ssl-passthrough=true auth-url=http://login",
    ] {
        assert_eq!(
            effect(annotations),
            Some(Effect::NotServed),
            "{annotations}"
        );
    }
    assert_eq!(effect("force-ssl-redirect=yes"), Some(Effect::HttpsOnly));
}

#[test]
fn any_other_annotation_that_is_not_applied_is_reported() {
    for annotations in [
        "made-up=1",
        "proxy-buffering=on",
        "proxy-body-size=8mb",
        "proxy-body-size=99999999999999g",
        "proxy-read-timeout=-1",
        "permanent-redirect=https://a/\r\nb:c",
        "permanent-redirect=javascript:a",
        "rewrite-target=/$",
        "app-root=@elsewhere",
        "upstream-vhost=a\nb",
        "affinity=cookie session-cookie-path=/;Domain=a",
        "cors-max-age=1",
        "ssl-passthrough=true auth-url=http://login backend-protocol=HTTPS",
        "auth-url=http://login auth-cache-key=a",
    ] {
        assert_eq!(effect(annotations), Some(Effect::Ignored), "{annotations}");
    }
}

#[test]
fn values_that_describe_the_gateway_are_accepted() {
    for annotations in [
        "proxy-buffering=off proxy-request-buffering=off proxy-buffer-size=16k proxy-http-version=1.1",
        "connection-proxy-header=keep-alive load-balance=round_robin preserve-trailing-slash=true",
        "enable-global-auth=false auth-url= affinity=cookie affinity-mode=persistent",
    ] {
        assert_eq!(effect(annotations), None, "{annotations}");
    }
}

#[test]
fn a_clients_text_cannot_change_the_structure_of_a_url() {
    let request = http::Request::get("/a?b=c")
        .header("host", "Shop.example:81")
        .header("x-to", "@a/?&#$host")
        .header("cookie", "aid=1; id=2");
    let request = request.body(()).unwrap().into_parts().0;
    let template =
        Template::parse("//$host$uri/${http_x_to}$is_args$args&$arg_b$cookie_id").unwrap();
    assert_eq!(
        template.url(&request, None),
        "//shop.example/a/%40a%2F%3F%26%23%24host?b=c&c2"
    );
}

#[test]
fn mutated_annotations_are_read_or_reported() {
    let seeds = [
        "auth-url=https://login:8443/check?to=$host auth-signin=/in auth-response-headers=X-User",
        "whitelist-source-range=10.0.0.0/8,::1 limit-rps=5 proxy-body-size=8m rewrite-target=/$2",
        "enable-cors=true cors-allow-origin=https://*.shop.example canary=true canary-weight=10",
    ];
    for seed in seeds {
        assert_eq!(effect(seed), None, "{seed}");
    }
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let text = String::from_utf8_lossy(bytes);
        let lines = Vec::from_iter(text.split(' ').map(|it| format!("{PREFIX}{it}")));
        let pairs = BTreeMap::from_iter(lines.iter().filter_map(|it| it.split_once('=')));
        let (options, findings) = Options::parse("ns", pairs.clone());
        assert!(findings.is_sorted_by(|a, b| a.effect >= b.effect));
        for (key, value) in pairs {
            let is_read = options.source.1.contains_key(key);
            let is_reported = findings.iter().any(|it| it.key == key);
            assert!(is_read || is_reported || value.trim().is_empty(), "{key}");
        }
    });
}

#[test]
fn mutated_templates_expand_to_valid_headers_and_urls() {
    let seeds = [
        "$scheme://$host:$server_port$request_uri",
        "/v2/$1/${http_x_tenant}$is_args$args",
        "id $cookie_id, page $arg_page",
    ];
    assert!(seeds.iter().all(|it| Template::parse(it).is_some()));
    let request = http::Request::get("/a?page=2").header("x-tenant", "a b");
    let request = request.body(()).unwrap().into_parts().0;
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        if let Some(template) = Template::parse(&String::from_utf8_lossy(bytes)) {
            assert!(http::HeaderValue::from_bytes(&template.text(&request)).is_ok());
            let url = template.url(&request, None);
            assert!(url.bytes().all(|it| it.is_ascii_graphic()), "{url}");
        }
    });
}
