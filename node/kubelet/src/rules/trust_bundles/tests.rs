use serde_json::{Value, json};

use super::*;

/// Projects from three bundles, whose certificates are single bytes.
fn projected(mut source: Value) -> Result<String, Error> {
    let bundle = |name: &str, signer: Option<&str>, live: &str, certificates: &[u8]| {
        let blocks: Vec<String> = certificates
            .iter()
            .map(|it| pki::certificate_pem(&[*it]))
            .collect();
        let spec = json!({"signerName": signer, "trustBundle": blocks.join("a comment\n")});
        let bundle = json!({"metadata": {"name": name, "labels": {"live": live}}, "spec": spec});
        Arc::new(serde_json::from_value(bundle).unwrap())
    };
    let all = [
        bundle("one", Some("a.test/a"), "yes", &[3, 1]),
        bundle("two", Some("a.test/a"), "no", &[1, 2]),
        bundle("three", None, "yes", &[4]),
    ];
    source["path"] = "ca.pem".into();
    project(&serde_json::from_value(source).unwrap(), &all)
}

#[test]
fn selected_certificates_appear_once() {
    let live = json!({"matchLabels": {"live": "yes"}});
    for (source, certificates) in [
        (json!({"name": "three"}), &[4][..]),
        (
            json!({"signerName": "a.test/a", "labelSelector": {}}),
            &[1, 2, 3],
        ),
        (
            json!({"signerName": "a.test/a", "labelSelector": live}),
            &[1, 3],
        ),
        (json!({"signerName": "a.test/a", "optional": true}), &[]),
        (json!({"name": "none", "optional": true}), &[]),
    ] {
        let expected: String = certificates
            .iter()
            .map(|it| pki::certificate_pem(&[*it]))
            .collect();
        assert_eq!(projected(source).unwrap(), expected);
    }
}

#[test]
fn a_required_projection_needs_a_bundle() {
    for source in [json!({"name": "none"}), json!({"signerName": "a.test/a"})] {
        assert!(projected(source).is_err());
    }
}
