use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn subsets() {
    let object = json!({"subsets": [{}, {"addresses": [{"ip": "127.0.0.1"}], "ports": [
            {"port": 0, "protocol": "TCP"}, {"name": "a", "port": 1, "protocol": "x"}]}]});
    assert_eq!(
        texts(check(&object)),
        [
            "subsets[0]: Required value: must specify `addresses` or `notReadyAddresses`",
            "subsets[1].addresses[0].ip: Invalid value: \"127.0.0.1\": may not be in the loopback range (127.0.0.0/8, ::1/128)",
            "subsets[1].ports[0].name: Required value",
            "subsets[1].ports[0].port: Invalid value: 0: must be between 1 and 65535, inclusive",
            "subsets[1].ports[1].protocol: Unsupported value: \"x\": supported values: \"SCTP\", \"TCP\", \"UDP\"",
        ]
    );
    assert_eq!(update(&object, &object), []);
}

#[test]
fn slices() {
    let object = json!({"addressType": "IPv4", "ports": [{"name": "", "protocol": "TCP"}, {"name": "", "protocol": "TCP"}],
            "endpoints": [{}, {"addresses": ["fe80::1"], "hints": {"forZones": [{"name": "a"}, {"name": "a"}]}}]});
    assert_eq!(
        texts(slice(&object)),
        [
            "ports[1].name: Duplicate value: \"\"",
            "endpoints[0].addresses: Required value: must contain at least 1 address",
            "endpoints[1].addresses: Invalid value: \"fe80::1\": must be an IPv4 address",
            "endpoints[1].addresses[0]: Invalid value: \"fe80::1\": may not be in the link-local range (169.254.0.0/16, fe80::/10)",
            "endpoints[1].hints.forZones[1].name: Duplicate value: \"a\"",
        ]
    );
    let named = json!({"addressType": "FQDN", "endpoints": [{"addresses": ["a"]}]});
    assert_eq!(
        texts(slice(&named)),
        [
            "endpoints[0].addresses[0]: Invalid value: \"a\": should be a domain with at least two segments separated by dots"
        ]
    );
    assert_eq!(
        texts(slice_update(&named, &object))[1..],
        ["addressType: Invalid value: \"FQDN\": field is immutable"]
    );
}
