use super::Protection::*;
use super::*;

/// The protections that `key=value` pairs request. `N/` and `T/` abbreviate the prefixes of ingress-nginx and Traefik.
fn requested(annotations: &str) -> Vec<Protection> {
    let text = annotations
        .replace("N/", "nginx.ingress.kubernetes.io/")
        .replace("T/", "traefik.ingress.kubernetes.io/");
    let pairs = text.split(' ').map(|pair| pair.split_once('=').unwrap());
    protections(pairs).into_iter().map(|it| it.1).collect()
}

#[test]
fn protections_of_all_controllers_are_recognized() {
    for (annotation, protection) in [
        ("N/auth-type=basic", Authentication),
        ("N/auth-url=http://login/check", Authentication),
        ("N/enable-global-auth=true", Authentication),
        ("nginx.org/basic-auth-secret=users", Authentication),
        ("nginx.com/jwt-key=key", Authentication),
        ("haproxy.org/auth-type=basic-auth", Authentication),
        ("haproxy-ingress.github.io/oauth=proxy", Authentication),
        ("ingress.kubernetes.io/auth-secret=users", Authentication),
        ("N/whitelist-source-range=10.0.0.0/8", AccessList),
        ("N/allowlist-source-range=::/0", AccessList),
        ("N/allowlist-source-range=none", AccessList),
        ("N/denylist-source-range=0.0.0.0/0", AccessList),
        ("haproxy.org/allow-list=10.0.0.1", AccessList),
        (
            "k8s.apisix.apache.org/blocklist-source-range=10.0.0.1",
            AccessList,
        ),
        ("N/auth-tls-secret=ns/ca", ClientCertificate),
        ("N/auth-tls-verify-client=optional", ClientCertificate),
        ("N/ssl-passthrough=true", ClientCertificate),
        (
            "T/router.tls.options=ns-mtls@kubernetescrd",
            ClientCertificate,
        ),
        ("N/enable-modsecurity=True", Firewall),
        ("appprotect.f5.com/app-protect-enable=True", Firewall),
        ("T/router.middlewares=ns-login@kubernetescrd", Middleware),
        ("konghq.com/plugins=key", Middleware),
        ("nginx.org/policies=login", Middleware),
        ("N/server-snippet=deny", CustomConfiguration),
        ("nginx.org/location-snippets=deny", CustomConfiguration),
        (
            "haproxy-ingress.github.io/config-backend=deny",
            CustomConfiguration,
        ),
        ("T/router.entrypoints=web-internal", EntryPoint),
        ("alb.ingress.kubernetes.io/scheme=internal", EntryPoint),
        ("T/router.entrypoints=websecure", HttpsOnly),
        ("T/router.tls=true", HttpsOnly),
        ("N/force-ssl-redirect=true", HttpsOnly),
        ("nginx.org/redirect-to-https=true", HttpsOnly),
        ("konghq.com/protocols=https", HttpsOnly),
        ("kubernetes.io/ingress.allow-http=false", HttpsOnly),
    ] {
        assert_eq!(requested(annotation), [protection], "{annotation}");
    }
}

#[test]
fn a_value_that_switches_a_protection_off_asks_for_none() {
    for annotations in [
        "N/ssl-redirect=false N/force-ssl-redirect=False",
        "N/enable-global-auth=false N/auth-url=",
        "N/auth-tls-verify-client=off N/auth-tls-secret=ns/ca",
        "N/enable-modsecurity=false N/enable-owasp-core-rules=true",
        "N/whitelist-source-range=0.0.0.0/0,::/0",
        "T/router.entrypoints=web,websecure T/router.tls=false",
        "konghq.com/protocols=http,https",
        "kubernetes.io/ingress.allow-http=true",
    ] {
        assert_eq!(requested(annotations), [], "{annotations}");
    }
    let other = "N/auth-tls-verify-client=off N/auth-type=basic haproxy.org/auth-tls-secret=ca";
    assert_eq!(requested(other), [ClientCertificate, Authentication]);
}

#[test]
fn other_annotations_ask_for_none() {
    for annotations in [
        "N/proxy-body-size=8m N/rewrite-target=/ N/backend-protocol=HTTP N/affinity=cookie",
        "N/enable-cors=true N/cors-allow-origin=* N/limit-whitelist=10.0.0.0/8",
        "haproxy.org/ssl-redirect-code=301 T/router.priority=5",
        "cert-manager.io/cluster-issuer=ca example.com/auth=basic auth=basic",
    ] {
        assert_eq!(requested(annotations), [], "{annotations}");
    }
}
