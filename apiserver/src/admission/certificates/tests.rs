use base64::Engine as _;
use rcgen::{CertificateParams, DnType, KeyPair};
use serde_json::{Value, json};

use super::*;
use crate::admission::fixture::{Cluster, rejection, request_for};
use crate::admission::request::Operation;

/// Returns a CSR, encoded as in `spec.request`.
pub(in crate::admission) fn signing_request(common_name: &str, organization: &str) -> Value {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    let name = &mut params.distinguished_name;
    name.push(DnType::CommonName, common_name);
    name.push(DnType::OrganizationName, organization);
    let key = KeyPair::generate().unwrap();
    let pem = params.serialize_request(&key).unwrap().pem().unwrap();
    let engine = base64::engine::general_purpose::STANDARD;
    engine.encode(pem).into()
}

#[test]
fn parses_csr_subjects() {
    let read = subject(&signing_request("system:node:a", "system:nodes")).unwrap();
    assert_eq!(read.common_name, "system:node:a");
    assert_eq!(read.organizations, ["system:nodes"]);
    for other in [json!("x"), json!(null), json!("LS0tLS1CRUdJTg==")] {
        let error = subject(&other).unwrap_err().to_string();
        assert_eq!(error, "PEM block type must be CERTIFICATE REQUEST");
    }
}

#[test]
fn rejects_csr_for_system_masters() {
    let check = |signer: &str, request: Value| {
        let object = json!({"spec": {"signerName": signer, "request": request}});
        let test_request = request_for(
            Operation::Create,
            GROUP,
            REQUESTS,
            "CertificateSigningRequest",
        );
        test_request.validate(
            &subject::CertificateSubjectRestriction,
            &object,
            &Cluster::default(),
        )
    };
    let client = "kubernetes.io/kube-apiserver-client";
    let start = "certificatesigningrequests.certificates.k8s.io \"x\" is forbidden: ";
    let masters = || signing_request("a", "system:masters");
    assert_eq!(
        rejection(check(client, masters())).1,
        format!("{start}use of {client} signer with system:masters group is not allowed")
    );
    assert_eq!(
        rejection(check(client, json!("x"))).1,
        format!("{start}failed to parse CSR: PEM block type must be CERTIFICATE REQUEST")
    );
    assert!(check(client, signing_request("a", "others")).is_ok());
    assert!(check("other.io/signer", masters()).is_ok());
}

fn csr(certificate: &str) -> Value {
    json!({"spec": {"signerName": "a.io/b"}, "status": {"certificate": certificate}})
}

#[test]
fn approval_requires_permission_for_signer_or_domain() {
    let check = |may: fn(&PermissionCheck<'_>) -> bool| {
        let request = request_for(
            Operation::Update,
            GROUP,
            REQUESTS,
            "CertificateSigningRequest",
        );
        let request = request.subresource("approval").over(csr("")).may(may);
        request.validate(
            &approval::CertificateApproval,
            &csr(""),
            &Cluster::default(),
        )
    };
    assert_eq!(
        rejection(check(|_| false)).1,
        "certificatesigningrequests.certificates.k8s.io \"x\" is forbidden: user not permitted to approve \
         requests with signerName \"a.io/b\""
    );
    assert!(
        check(|permission| permission.verb == "approve" && permission.name == "a.io/b").is_ok()
    );
    assert!(
        check(|permission| permission.resource == "signers" && permission.name == "a.io/*").is_ok()
    );
    assert!(check(|permission| permission.verb == "sign").is_err());
}

#[test]
fn signing_requires_permission_unless_certificate_is_unchanged() {
    let check = |new: &str, may: fn(&PermissionCheck<'_>) -> bool| {
        let request = request_for(
            Operation::Update,
            GROUP,
            REQUESTS,
            "CertificateSigningRequest",
        );
        let request = request.subresource("status").over(csr("old")).may(may);
        request.validate(&signing::CertificateSigning, &csr(new), &Cluster::default())
    };
    assert_eq!(
        rejection(check("new", |_| false)).1,
        "certificatesigningrequests.certificates.k8s.io \"x\" is forbidden: user not permitted to sign \
         requests with signerName \"a.io/b\""
    );
    assert!(check("old", |_| false).is_ok());
    assert!(check("new", |permission| permission.verb == "sign").is_ok());
}

#[test]
fn attestation_requires_permission() {
    let bundle = |text: &str| {
        json!({
            "metadata": {"name": "x", "finalizers": [text]},
            "spec": {"signerName": "a.io/b", "trustBundle": "t"},
        })
    };
    let plugin = attestation::ClusterTrustBundleAttest;
    let kind = "ClusterTrustBundle";
    let create = request_for(Operation::Create, GROUP, "clustertrustbundles", kind);
    assert_eq!(
        rejection(create.validate(&plugin, &bundle("f"), &Cluster::default())).1,
        "clustertrustbundles.certificates.k8s.io \"x\" is forbidden: user not permitted to attest for \
         signerName \"a.io/b\""
    );
    let update =
        request_for(Operation::Update, GROUP, "clustertrustbundles", kind).over(bundle("f"));
    assert!(
        update
            .validate(&plugin, &bundle("g"), &Cluster::default())
            .is_ok()
    );
}
