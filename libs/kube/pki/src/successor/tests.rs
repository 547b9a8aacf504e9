use std::time::Duration;

use super::*;
use crate::{Names, Pki, ensure};

fn cluster(dir: &tempfile::TempDir) -> Pki {
    ensure(dir.path(), &Names::default(), SystemTime::now()).unwrap()
}

fn successor(pki: &Pki) -> Successor {
    Successor::new(&pki.ca.cert_pem, &pki.ca.key_pem, "next", SystemTime::now()).unwrap()
}

#[test]
fn only_endorsed_cas_are_taken_over() {
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let [own, foreign] = folders.each_ref().map(cluster);
    let (old, next, other) = (&own.ca.cert_pem, successor(&own), successor(&foreign));
    let both = format!("{old}{}", next.cert);
    assert!(is_endorsed(&both, old, &next.endorsement));
    assert!(is_endorsed(&next.cert, &both, ""));
    assert!(!is_endorsed(&both, old, ""));
    assert!(!is_endorsed(&both, &next.cert, &next.endorsement));
    assert!(!is_endorsed("", old, &next.endorsement));
    assert!(!is_endorsed(&other.cert, old, &other.endorsement));
    // A client certificate endorses nothing.
    assert!(!is_endorsed(&own.admin.cert_pem, old, &own.admin.cert_pem));
}

#[test]
fn a_renewal_keeps_the_rest_of_the_bundle() {
    let dir = tempfile::tempdir().unwrap();
    let before = cluster(&dir);
    let next = successor(&before).cert;
    std::fs::write(&before.ca.cert, format!("{}{next}", before.ca.cert_pem)).unwrap();
    let later = SystemTime::now() + Duration::from_secs(8 * 365 * 24 * 3600);
    let after = ensure(dir.path(), &Names::default(), later).unwrap();
    let bundle = Vec::from_iter(certificates(&after.ca.cert_pem));
    assert_ne!(bundle[0], before.ca.cert_pem.trim());
    assert_eq!(bundle[1..], [next.trim()]);
}
