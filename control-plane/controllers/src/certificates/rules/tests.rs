use super::*;

fn usages(all: &[&str]) -> Vec<String> {
    all.iter().map(|usage| (*usage).to_owned()).collect()
}

#[test]
fn kubelet_requests_are_validated() {
    let node = Request {
        common_name: "system:node:n".to_owned(),
        organizations: vec!["system:nodes".to_owned()],
        ..Request::default()
    };
    let client = usages(&["digital signature", "client auth"]);
    let server = usages(&["digital signature", "key encipherment", "server auth"]);
    let with_name = Request {
        dns: 1,
        ..node.clone()
    };
    let other = Request {
        organizations: vec!["system:masters".to_owned()],
        ..node.clone()
    };
    for (request, signer, usages, expected) in [
        (&node, KUBELET, &client, Ok(())),
        (
            &with_name,
            KUBELET,
            &client,
            Err("DNS subjectAltNames are not allowed"),
        ),
        (
            &other,
            KUBELET,
            &client,
            Err("subject organization is not system:nodes"),
        ),
        (
            &node,
            KUBELET,
            &server,
            Err("usages did not match [client auth digital signature key encipherment]"),
        ),
        (
            &node,
            SERVING,
            &server,
            Err("DNS or IP subjectAltName is required"),
        ),
        (&with_name, SERVING, &server, Ok(())),
        (&other, CLIENT, &client, Ok(())),
        (
            &other,
            CLIENT,
            &server,
            Err("invalid usage for client certificate: server auth"),
        ),
        (&other, LEGACY, &server, Ok(())),
    ] {
        let expected = expected.map_err(str::to_owned);
        assert_eq!(
            request.check(signer, usages).map_err(|it| it.to_string()),
            expected,
            "{request:?} {signer}"
        );
    }
}
