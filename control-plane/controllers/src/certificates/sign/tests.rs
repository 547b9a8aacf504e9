use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa};

use super::*;
use crate::certificates::rules::Request;

/// Writes a CA to disk and returns its signer.
fn ca(directory: &std::path::Path) -> Signer {
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::default();
    params
        .distinguished_name
        .push(DnType::CommonName, "kubernetes");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let signer = Signer {
        certificate: directory.join("ca.crt"),
        key: directory.join("ca.key"),
        duration: Duration::from_secs(365 * 24 * 3600),
    };
    std::fs::write(&signer.certificate, params.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(&signer.key, key.serialize_pem()).unwrap();
    signer
}

#[test]
fn a_certificate_matches_its_request() {
    let directory = tempfile::tempdir().unwrap();
    let signer = ca(directory.path());
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(vec!["node".to_owned()]).unwrap();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, "jane");
    params
        .distinguished_name
        .push(DnType::OrganizationName, "dev");
    let request = params.serialize_request(&key).unwrap().pem().unwrap();
    assert_eq!(
        Request::parse(request.as_bytes()).unwrap().common_name,
        "jane"
    );
    let usages = ["client auth", "digital signature", "key encipherment"].map(str::to_owned);
    let now = Timestamp::now();
    let pem = signer
        .sign(request.as_bytes(), &usages, Some(3600), now)
        .unwrap();
    let (_, pem) = x509_parser::pem::parse_x509_pem(pem.as_bytes()).unwrap();
    let certificate = pem.parse_x509().unwrap();
    assert_eq!(certificate.subject().to_string(), "CN=jane, O=dev");
    let length = certificate.validity().not_after.timestamp()
        - certificate.validity().not_before.timestamp();
    assert_eq!(length, 3600 + 300);
    let usage = certificate.key_usage().unwrap().unwrap().value;
    assert!(usage.digital_signature() && usage.key_encipherment() && !usage.key_cert_sign());
    assert!(
        certificate
            .extended_key_usage()
            .unwrap()
            .unwrap()
            .value
            .client_auth
    );
    assert!(!certificate.is_ca());
    let names = certificate
        .subject_alternative_name()
        .unwrap()
        .unwrap()
        .value;
    assert_eq!(names.general_names.len(), 1);
    // It is signed by the CA.
    let ca = std::fs::read(&signer.certificate).unwrap();
    let (_, ca) = x509_parser::pem::parse_x509_pem(&ca).unwrap();
    let ca = ca.parse_x509().unwrap();
    certificate.verify_signature(Some(ca.public_key())).unwrap();
}
