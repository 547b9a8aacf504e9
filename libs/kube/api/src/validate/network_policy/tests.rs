use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn rules() {
    let policy = json!({"spec": {"podSelector": {}, "policyTypes": ["Ingress", "x"], "ingress": [{
        "ports": [{"port": 80, "endPort": 70}, {"port": "a", "endPort": 1}, {"protocol": "x", "port": 0}],
        "from": [{}, {"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.0.0.0/8", "10.1.0.0/16"]},
            "podSelector": {}}],
    }]}});
    assert_eq!(
        texts(check(&policy)),
        [
            "spec.ingress[0].ports[0].endPort: Invalid value: 70: must be greater than or equal to `port`",
            "spec.ingress[0].ports[1].endPort: Invalid value: 1: may not be specified when `port` is non-numeric",
            "spec.ingress[0].ports[2].protocol: Unsupported value: \"x\": supported values: \"TCP\", \"UDP\", \"SCTP\"",
            "spec.ingress[0].ports[2].port: Invalid value: 0: must be between 1 and 65535, inclusive",
            "spec.ingress[0].from[0]: Required value: must specify a peer",
            "spec.ingress[0].from[1].ipBlock.except[0]: Invalid value: \"10.0.0.0/8\": must be a strict subset of `cidr`",
            "spec.ingress[0].from[1]: Forbidden: may not specify both ipBlock and another peer",
            "spec.policyTypes[1]: Unsupported value: \"x\": supported values: \"Ingress\", \"Egress\"",
        ]
    );
}

#[test]
fn existing_cidrs_are_tolerated() {
    let of = |cidr: &str| json!({"spec": {"egress": [{"to": [{"ipBlock": {"cidr": cidr}}]}]}});
    let (old, new) = (of("10.0.0.1/8"), of("10.0.0.2/8"));
    assert_eq!(texts(update(&old, &old)), [""; 0]);
    assert_eq!(
        texts(update(&new, &old)),
        [
            "spec.egress[0].to[0].ipBlock.cidr: Invalid value: \"10.0.0.2/8\": must not have bits set beyond the prefix length"
        ]
    );
}
