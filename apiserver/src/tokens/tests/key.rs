use jsonwebtoken::{Algorithm, EncodingKey};
use x509_parser::prelude::FromDer as _;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::*;

/// Splits a token into the signed message and the decoded signature.
fn split(token: &str) -> (&[u8], Vec<u8>) {
    let (message, signature) = token.rsplit_once('.').unwrap();
    (
        message.as_bytes(),
        URL_SAFE_NO_PAD.decode(signature).unwrap(),
    )
}

#[test]
fn the_header_has_only_the_algorithm_and_the_key_id() {
    for (pem, algorithm) in [(RSA, "RS256"), (EC, "ES256"), (P384, "ES384")] {
        let key = SigningKey::parse(pem).unwrap();
        let token = key.sign(&json!({"iss": "a"})).unwrap();
        let header = format!(r#"{{"alg":"{algorithm}","kid":"{}"}}"#, key.public().id());
        let expected = [&header, r#"{"iss":"a"}"#].map(|part| URL_SAFE_NO_PAD.encode(part));
        let (message, signature) = split(&token);
        assert_eq!(message, expected.join(".").as_bytes());
        assert!(key.public().verifies(algorithm, message, &signature));
    }
}

#[test]
fn rsa_keys_sign_alike_in_pkcs1_and_pkcs8() {
    use pkcs8::der::Encode as _;
    use rustls_pki_types::PrivateKeyDer;
    use rustls_pki_types::pem::PemObject as _;

    let der = PrivateKeyDer::from_pem_slice(RSA.as_bytes()).unwrap();
    let algorithm = pkcs8::AlgorithmIdentifierRef {
        oid: pkcs8::ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1"),
        parameters: Some(pkcs8::der::AnyRef::NULL),
    };
    let (label, other) = match &der {
        PrivateKeyDer::Pkcs1(_) => (
            "PRIVATE KEY",
            pkcs8::PrivateKeyInfo::new(algorithm, der.secret_der())
                .to_der()
                .unwrap(),
        ),
        _ => (
            "RSA PRIVATE KEY",
            pkcs8::PrivateKeyInfo::try_from(der.secret_der())
                .unwrap()
                .private_key
                .to_vec(),
        ),
    };
    let other = base64::engine::general_purpose::STANDARD.encode(other);
    let other = format!("-----BEGIN {label}-----\n{other}\n-----END {label}-----\n");
    let tokens = [RSA, &other].map(|pem| SigningKey::parse(pem).unwrap().sign(&json!({})).unwrap());
    assert_eq!(tokens[0], tokens[1]);
}

#[test]
fn a_public_key_is_not_an_hmac_secret() {
    use rustls_pki_types::SubjectPublicKeyInfoDer;
    use rustls_pki_types::pem::PemObject as _;

    for pem in [RSA_PUBLIC, EC_PUBLIC] {
        let der = SubjectPublicKeyInfoDer::from_pem_slice(pem.as_bytes()).unwrap();
        let (_, info) = SubjectPublicKeyInfo::from_der(&der).unwrap();
        let secret = EncodingKey::from_secret(&info.subject_public_key.data);
        let header = jsonwebtoken::Header::new(Algorithm::HS256);
        let token = jsonwebtoken::encode(&header, &json!({}), &secret).unwrap();
        let (message, signature) = split(&token);
        assert!(
            !PublicKey::from_der(&der)
                .unwrap()
                .verifies("HS256", message, &signature)
        );
    }
}
