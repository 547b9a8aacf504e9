//! Warnings for `kube-apiserver` flags that have no effect, either always or in combination with other flags.

use unenforced::{Rule, Warnings, accepted, no_effect};

use super::Options;

#[rustfmt::skip]
const RULES: &[Rule] = &[
    no_effect("storage-media-type", "built-in kinds are stored as protobuf, custom resources as JSON").unless("application/vnd.kubernetes.protobuf"),
    no_effect("profiling", "/debug/pprof is not served").unless("false"),
    no_effect("watch-cache", "the watch cache is always on").unless("true"),
    accepted("watch-cache-sizes", "the watch cache holds every resource"),
    accepted("storage-backend", "the store is reached by the etcd v3 API").unless("etcd3"),
    accepted("etcd-count-metric-poll-period etcd-db-metric-poll-interval", "objects are counted at each scrape"),
    accepted("etcd-healthcheck-timeout etcd-readycheck-timeout storage-initialization-timeout livez-grace-period kubelet-timeout lease-reuse-duration-seconds", "the time is fixed"),
    accepted("shutdown-delay-duration shutdown-send-retry-after shutdown-watch-termination-grace-period", "shutdown begins at once"),
    accepted("delete-collection-workers http2-max-streams-per-connection max-connection-bytes-per-sec", "the limit is fixed"),
    accepted("goaway-chance", "clients are never asked to reconnect").unless("0"),
    accepted("enable-garbage-collector", "deletion always honors the propagation policy").unless("true"),
    accepted("enable-logs-handler", "/logs is not served").unless("false"),
    accepted("cors-allowed-origins strict-transport-security-directives", "this header is not sent"),
    accepted("permit-address-sharing permit-port-sharing", "the port is not shared").unless("false"),
    accepted("kubernetes-service-node-port", "the kubernetes Service has no node port").unless("0"),
    accepted("tracing-config-file", "requests are not traced"),
];

/// The flags that never have an effect.
pub(crate) fn rules() -> Vec<Rule> {
    [RULES, &unenforced::COMPONENT_FLAGS].concat()
}

/// Adds the warnings that depend on values and on other flags.
pub(crate) fn check(options: &Options, warnings: &mut Warnings) {
    let flags = &options.flags;
    for name in &flags.tls_cipher_suites {
        if tls::is_known_but_not_offered(name) {
            warnings.add(
                format_args!("--tls-cipher-suites={name}"),
                "this suite is never offered",
            );
        }
    }
    if let Some(old @ ("VersionTLS10" | "VersionTLS11")) = flags.tls_min_version.as_deref() {
        warnings.add(
            format_args!("--tls-min-version={old}"),
            "the oldest version served is TLS 1.2",
        );
    }
    if flags.tls_cert_file.is_some() != flags.tls_private_key_file.is_some() {
        warnings.add_given(
            "tls-cert-file tls-private-key-file",
            "a certificate and its key are both needed; the one in --cert-dir is served, self-signed if there is none",
        );
    }
    if !flags
        .etcd_servers
        .iter()
        .any(|url| url.starts_with("https:"))
    {
        warnings.add_given(
            "etcd-cafile etcd-certfile etcd-keyfile",
            "no URL of --etcd-servers is https, so the connection to the store is not encrypted",
        );
    }
    if flags.requestheader_client_ca_file.is_none() {
        warnings.add_given(
            "requestheader-allowed-names requestheader-username-headers requestheader-group-headers \
             requestheader-extra-headers-prefix",
            "without --requestheader-client-ca-file no front proxy is trusted",
        );
    }
    if options
        .auth
        .authentication_token_webhook_config_file
        .is_none()
    {
        warnings.add_given(
            "authentication-token-webhook-cache-ttl authentication-token-webhook-version",
            "without --authentication-token-webhook-config-file there is no token webhook",
        );
    }
    if options.auth.authorization_webhook_config_file.is_none() {
        warnings.add_given(
            "authorization-webhook-version authorization-webhook-cache-authorized-ttl \
             authorization-webhook-cache-unauthorized-ttl",
            "without --authorization-webhook-config-file there is no authorization webhook",
        );
    }
    let issuer = flags.service_account_issuer.first();
    if issuer.is_none() || flags.service_account_signing_key_file.is_none() {
        warnings.add_given(
            "service-account-signing-key-file service-account-max-token-expiration \
             service-account-extend-token-expiration",
            "tokens are issued only with both --service-account-issuer and --service-account-signing-key-file",
        );
    }
    if !issuer.is_some_and(|issuer| issuer.starts_with("https://")) {
        warnings.add_given(
            "service-account-jwks-uri",
            "OIDC discovery is served only if --service-account-issuer is an https URL",
        );
    }
    if options.endpoint_reconciler_type != "master-count" {
        warnings.add_given(
            "apiserver-count",
            "only --endpoint-reconciler-type=master-count uses it",
        );
    }
}
