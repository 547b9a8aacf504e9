use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use super::{generate_key, to_pkcs8, to_sec1};
use crate::{Names, ensure};

fn openssl(dir: &Path, arguments: &str) -> String {
    let mut command = Command::new("openssl");
    let command = command.current_dir(dir).args(arguments.split(' '));
    let output = command.output().expect("openssl is installed");
    assert!(output.status.success(), "{arguments}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn cas_and_service_account_keys_load_from_pkcs1_and_sec1() {
    for (generate, label) in [
        ("genrsa -traditional 2048", "BEGIN RSA PRIVATE KEY"),
        ("ecparam -genkey -name prime256v1", "BEGIN EC PRIVATE KEY"),
        ("ecparam -genkey -name secp384r1", "BEGIN EC PRIVATE KEY"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let key = openssl(dir, generate);
        assert!(key.contains(label), "{generate}");
        for name in ["ca.key", "sa.key"] {
            fs::write(dir.join(name), &key).unwrap();
        }
        openssl(
            dir,
            "req -x509 -key ca.key -subj /CN=kubernetes -days 3650 -out ca.crt",
        );
        let ca = fs::read_to_string(dir.join("ca.crt")).unwrap();
        let names = Names {
            node: "node".into(),
            ..Names::default()
        };
        let pki = ensure(dir, &names, SystemTime::now()).unwrap();
        assert_eq!(pki.ca.cert_pem, ca);
        assert_eq!(pki.ca.key_pem, to_pkcs8(&key).unwrap());
        assert_eq!(fs::read_to_string(dir.join("ca.key")).unwrap(), key);
        openssl(dir, "verify -CAfile ca.crt apiserver.crt admin.crt");
        let public = openssl(dir, "pkey -in sa.key -pubout");
        assert_eq!(pki.service_account.public_pem, public);
        fs::write(dir.join("converted.key"), &pki.ca.key_pem).unwrap();
        assert_eq!(openssl(dir, "pkey -in converted.key -pubout"), public);
        // Certificates signed by an RSA CA are recognized, and not reissued.
        assert_eq!(ensure(dir, &names, SystemTime::now()).unwrap(), pki);
    }
}

#[test]
fn other_keys_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let make = |arguments| openssl(dir.path(), arguments);
    for text in [
        make("genrsa -traditional 1024"),
        make("ecparam -genkey -name secp256k1"),
        make("genpkey -algorithm ed25519 -aes128 -pass pass:word"),
        "no key".to_owned(),
    ] {
        let error = to_pkcs8(&text).unwrap_err().to_string();
        assert!(error.starts_with("no supported private key"), "{error}");
    }
}

#[test]
fn ecdsa_keys_are_converted_to_sec1_as_openssl_does() {
    let dir = tempfile::tempdir().unwrap();
    let make = |arguments| openssl(dir.path(), arguments);
    let p384 = make("genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-384");
    for key in [generate_key().unwrap(), p384] {
        fs::write(dir.path().join("key"), &key).unwrap();
        assert_eq!(to_sec1(&key), make("pkey -in key -traditional"));
    }
    for other in [
        make("genpkey -algorithm rsa"),
        make("genpkey -algorithm ed25519"),
        make("ecparam -genkey -noout -name prime256v1"),
    ] {
        assert_eq!(to_sec1(&other), other);
    }
}
