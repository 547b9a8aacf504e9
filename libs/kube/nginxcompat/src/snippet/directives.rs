//! The directives that become no rule, and what to write instead of those that are refused.

/// They tune nginx's buffers, connections and error log, and change no response.
const TUNING: &str = "chunked_transfer_encoding client_body_buffer_size client_header_buffer_size grpc_buffer_size
    grpc_socket_keepalive http2_max_field_size http2_max_header_size keepalive_requests keepalive_timeout
    large_client_header_buffers log_not_found proxy_buffer_size proxy_buffering proxy_buffers proxy_busy_buffers_size
    proxy_cache_bypass proxy_headers_hash_bucket_size proxy_headers_hash_max_size proxy_max_temp_file_size proxy_no_cache
    proxy_request_buffering proxy_socket_keepalive proxy_temp_file_write_size sendfile server_tokens tcp_nodelay tcp_nopush";

/// With these arguments they describe what the gateway does anyway.
const DEFAULTS: [[&str; 2]; 10] = [
    ["gzip", "off"],
    ["ignore_invalid_headers", "off"],
    ["port_in_redirect", "off"],
    ["proxy_cache", "off"],
    ["proxy_http_version", "1.1"],
    ["proxy_intercept_errors", "off"],
    ["proxy_pass_request_headers", "on"],
    ["proxy_redirect", "off"],
    ["proxy_ssl_verify", "off"],
    ["underscores_in_headers", "on"],
];

/// Beginnings of names. A site works without these directives and exposes nothing more, but its user should know.
const DISPENSABLE: &str =
    "absolute_redirect access_log brotli client_body_timeout client_header_timeout expires gzip
    proxy_cache proxy_pass_header resolver send_timeout sub_filter";

/// Parts of names, each with its advice. The first match decides.
#[rustfmt::skip]
const ADVICE: [(&str, &str); 12] = [
    ("auth_basic", "use the annotations auth-type and auth-secret"),
    ("auth_request", "use the annotations auth-url and auth-response-headers"),
    ("satisfy", "use the annotation satisfy"),
    ("_pass", "give the path to a Service in an Ingress, of type ExternalName for another host"),
    ("proxy_ssl_", "use the proxy-ssl annotations"),
    ("ssl_client_ ssl_verify_", "use the auth-tls annotations"),
    ("proxy_cookie_", "use the annotations proxy-cookie-domain and proxy-cookie-path"),
    ("proxy_redirect", "use the annotations proxy-redirect-from and proxy-redirect-to"),
    ("limit_req limit_conn", "use the annotations limit-rps and limit-connections"),
    ("limit_except", "use an HTTPRoute that matches the methods"),
    ("error_page intercept_errors", "use the annotations custom-http-errors and default-backend"),
    ("real_ip", "use the gateway's setting trustedProxies"),
];

/// Whether leaving a directive out makes no difference to clients and backends.
pub(super) fn is_needless(name: &str, arguments: &[&str]) -> bool {
    match (name, arguments) {
        // The gateway passes upgrades on by itself.
        ("proxy_set_header", [header, value]) => matches!(
            (&*header.to_ascii_lowercase(), &*value.to_ascii_lowercase()),
            ("upgrade", "$http_upgrade" | "websocket")
                | (
                    "connection",
                    "" | "upgrade" | "keep-alive" | "$connection_upgrade" | "$http_connection"
                )
        ),
        (_, [value]) if DEFAULTS.contains(&[name, *value]) => true,
        _ => TUNING.split_whitespace().any(|it| it == name) && is_tuning_value(arguments),
    }
}

/// Whether a directive is left out with a warning.
pub(super) fn is_dispensable(name: &str, arguments: &[&str]) -> bool {
    DISPENSABLE
        .split_whitespace()
        .any(|it| name.starts_with(it))
        && !hides_guard(arguments)
}

/// What to write instead of a directive that is unsupported, misplaced or malformed.
pub(super) fn advice(name: &str) -> &'static str {
    match name {
        "if" | "set" => {
            "compare $host, $uri or $request_method and only return, or use enable-cors for preflights, \
             or an HTTPRoute that matches a header or a method"
        }
        "location" => "write a path or an RE2 expression, outside other locations",
        "rewrite" => {
            "write an RE2 expression, a path or URL with supported variables, and at most one flag"
        }
        "return" => "write a status from 200 to 599, and a URL or text with supported variables",
        "allow" | "deny" => "write one address, one CIDR or all",
        "client_max_body_size" => "write a size such as 8m",
        _ if name.ends_with("_timeout") => "write a time such as 60s, outside locations",
        _ if name.ends_with("_header") || name.ends_with("_headers") => {
            "name one header that does not delimit messages, with supported variables; \
             for the backend of one path, use the configuration-snippet of another Ingress"
        }
        _ => ADVICE
            .iter()
            .find(|(parts, _)| parts.split(' ').any(|it| name.contains(it)))
            .map_or("remove it, or move it to an nginx in the pod", |it| it.1),
    }
}

fn is_tuning_value(arguments: &[&str]) -> bool {
    let is_value = |word: &&str| {
        matches!(*word, "on" | "off")
            || word.starts_with(|it: char| it.is_ascii_digit() || it == '$')
    };
    arguments.iter().all(is_value)
}

/// After a forgotten semicolon, the next directive is among the arguments.
pub(super) fn hides_guard(arguments: &[&str]) -> bool {
    let is_directive = |word: &&str| {
        matches!(*word, "allow" | "deny" | "return" | "rewrite" | "internal")
            || ["auth_", "proxy_", "more_", "client_", "add_"]
                .iter()
                .any(|it| word.starts_with(it))
    };
    arguments.iter().any(is_directive)
}

#[test]
fn a_theme_is_left_out_unless_it_hides_a_guard() {
    assert!(is_dispensable(
        "sub_filter",
        &["</head>", "<link href=a.css></head>"]
    ));
    assert!(is_dispensable("sub_filter_once", &["on"]));
    assert!(!is_dispensable("sub_filter", &["a", "b", "deny", "all"]));
}
