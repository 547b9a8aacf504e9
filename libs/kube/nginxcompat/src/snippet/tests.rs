//! Which snippets are accepted. What they do is tested in the gateway, beside nginx.

use crate::{Effect, Finding, Options, PREFIX};

fn parse(name: &str, text: &str) -> (Options, Vec<Finding>) {
    let key = format!("{PREFIX}{name}-snippet");
    let auth_url = format!("{PREFIX}auth-url");
    Options::parse("ns", [(&*key, text), (&*auth_url, "http://login")])
}

#[test]
fn a_snippet_that_is_not_wholly_understood_closes_its_ingress_and_says_why() {
    let many = "add_header A b;".repeat(201);
    let deep = "location / {".repeat(5000);
    let long = " #".repeat(40_000);
    for (text, expected) in [
        ("add_header A b; auth_basic x;", "auth-type and auth-secret"),
        ("if ($http_a ~ \"b\") { return 403; }", "an HTTPRoute"),
        ("if ($host = $http_a) { return 403; }", "directive if"),
        ("if ($host = ) { return 403; }", "directive if"),
        ("if ($host ~ (a)) { return 301 /$1; }", "directive if"),
        ("if ($host = a) { rewrite ^ /b last; }", "directive if"),
        (
            "if ($host = a) { return 204; add_header A b; }",
            "directive if",
        ),
        ("if ($host = a) { return 403;", "closing '}'"),
        ("access_by_lua_block { it's }", "access_by_lua_block"),
        ("include /etc/passwd;", "remove it"),
        ("location /a { proxy_pass http://b; }", "to a Service"),
        ("location /a { proxy_set_header A b; }", "another Ingress"),
        ("location ~ ^/(?!open) { deny all; }", "RE2"),
        ("location @named { deny all; }", "write a path"),
        ("deny office;", "one CIDR"),
        ("deny all", "closing ';'"),
        ("server_tokens off\ndeny all;", "server_tokens"),
        ("gzip on\ndeny all;", "gzip"),
        ("more_set_headers 'A: b'\ndeny all;", "more_set_headers"),
        ("location /a { deny all;", "closing '}'"),
        ("} server { deny all;", "unexpected '}'"),
        ("add_header A \"b;", "closing '\"'"),
        ("add_header A \"b\"c;", "unexpected 'c'"),
        ("add_header \"A: b\\nC\" d;", "name one header"),
        ("add_header A \"b\\rC: d\";", "name one header"),
        ("add_header A $unknown;", "supported variables"),
        ("add_header Content-Length 0;", "delimit messages"),
        (
            "more_set_input_headers 'Transfer-Encoding: chunked';",
            "delimit messages",
        ),
        ("more_clear_headers X-*;", "name one header"),
        ("more_set_headers -s 404 'A: b';", "name one header"),
        ("return 302 \"/a\\nB: c\";", "a URL"),
        ("return 101;", "from 200"),
        ("\"a\\r\\nb\";", "directive a\\r\\nb is"),
        (&many, "more than 200"),
        (&deep, "outside other locations"),
        (&long, "64 KiB"),
    ] {
        for name in ["configuration", "server"] {
            let (_, findings) = parse(name, text);
            assert_eq!(findings[0].effect, Effect::NotServed, "{text:.60}");
            let warning = findings[0].to_string();
            assert!(warning.contains(expected), "{warning}");
        }
    }
    assert_eq!(parse("auth", "return 200;").1[0].effect, Effect::NotServed);
}

#[test]
fn quoted_text_and_comments_are_no_directives() {
    let text = "# deny all;\nadd_header A 'b\\'; deny all; #'; add_header C ${host}#d\\;deny;";
    let (options, findings) = parse("configuration", text);
    assert!(findings.is_empty(), "{findings:?}");
    let block = options.snippets.configuration.unwrap();
    assert!(!block.has_addresses());
    let values = block.success_headers.iter().map(|it| it.value.as_str());
    assert_eq!(
        Vec::from_iter(values),
        ["b'; deny all; #", "${host}#d\\;deny"]
    );
}

#[test]
fn directives_without_effect_are_named() {
    let (options, findings) = parse(
        "server",
        "gzip on; proxy_set_header A b; sendfile on; deny all;",
    );
    assert!(options.snippets.is_restricted());
    assert_eq!(findings[0].effect, Effect::Ignored);
    assert!(
        findings[0]
            .to_string()
            .ends_with(": gzip, proxy_set_header")
    );
}

#[test]
fn mutated_snippets_are_understood_or_close_their_ingress() {
    let seeds = [
        "more_set_headers \"X-Frame-Options: DENY\"; # note\nadd_header X-Id $req_id always;",
        "location = /metrics { allow 192.0.2.0/24; deny all; }\nproxy_read_timeout 90s;",
        "if ($host = 'old.example') { return 301 https://new.example$request_uri; }",
        "rewrite ^/v1/(.*) /v2/$1 last; client_max_body_size 8m;",
    ];
    for name in ["configuration", "server"] {
        assert!(seeds.iter().all(|it| parse(name, it).1.is_empty()));
        harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
            let text = String::from_utf8_lossy(bytes);
            let (Options { snippets, .. }, findings) = parse(name, &text);
            let is_understood = snippets.configuration.is_some() || snippets.server.is_some();
            let is_closed = findings.iter().any(|it| it.effect == Effect::NotServed);
            assert_eq!(is_closed, !is_understood && !text.trim().is_empty());
            // A warning becomes part of a response header.
            let mut warnings = findings.iter().map(Finding::to_string);
            assert!(!warnings.any(|it| it.contains(char::is_control)));
        });
    }
}
