use std::io::Write as _;
use std::process::{Command, Stdio};

use super::*;
use crate::{Jwt, SigningKey};

fn openssl(arguments: &str, input: &str) -> String {
    let mut child = Command::new("openssl")
        .args(arguments.split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(input.as_bytes()).unwrap();
    drop(stdin);
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "openssl {arguments}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn every_form_of_a_key_signs_and_verifies() {
    let curve = |name: &str| openssl(&format!("ecparam -name {name} -genkey"), "");
    for (generated, algorithm, tool, other_form) in [
        (curve("prime256v1"), "ES256", "ec", "-no_public"),
        (curve("secp384r1"), "ES384", "ec", "-no_public"),
        (curve("secp521r1"), "ES512", "ec", "-no_public"),
        (
            openssl("genrsa -traditional 2048", ""),
            "RS256",
            "rsa",
            "-traditional",
        ),
    ] {
        let public = PublicKey::parse(&openssl("pkey -pubout", &generated)).unwrap();
        assert_eq!(public[0].algorithm(), algorithm);
        assert_eq!(
            PublicKey::from_jwk(&public[0].to_jwk()).as_ref(),
            public.first()
        );
        if tool == "rsa" {
            let pkcs1 = openssl("rsa -RSAPublicKey_out", &generated);
            assert_eq!(PublicKey::parse(&pkcs1).unwrap(), public);
        }
        let pkcs8 = openssl("pkcs8 -topk8 -nocrypt", &generated);
        let other = openssl(&format!("{tool} {other_form}"), &generated);
        for pem in [&generated, &pkcs8, &other] {
            assert_eq!(PublicKey::parse(pem).unwrap(), public);
            let token = SigningKey::parse(pem)
                .unwrap()
                .sign(&json!({"iss": "a"}))
                .unwrap();
            let mut parsed = Jwt::parse(&token).unwrap();
            assert_eq!((parsed.issuer(), &*parsed.key_id), ("a", public[0].id()));
            assert!(parsed.is_signed_by(&public[0]), "{algorithm}");
            parsed.algorithm = "none".to_owned();
            assert!(!parsed.is_signed_by(&public[0]));
            let forged = token.replacen(&URL_SAFE_NO_PAD.encode(r#"{"iss":"a"}"#), "e30", 1);
            assert!(!Jwt::parse(&forged).unwrap().is_signed_by(&public[0]));
        }
    }
}

#[test]
fn unsupported_keys_are_errors() {
    let edwards = openssl("genpkey -algorithm ed25519", "");
    let other_curve = openssl("ecparam -name secp256k1 -genkey -noout", "");
    for pem in ["", "-----BEGIN PUBLIC KEY-----\n!", &edwards, &other_curve] {
        assert!(SigningKey::parse(pem).is_err(), "{pem}");
        assert!(PublicKey::parse(pem).is_err(), "{pem}");
    }
    assert_eq!(PublicKey::from_jwk(&json!({"kty": "oct", "k": "AA"})), None);
    let short = json!({"kty": "EC", "crv": "P-256", "x": "AA", "y": "AA"});
    assert_eq!(PublicKey::from_jwk(&short), None);
}
