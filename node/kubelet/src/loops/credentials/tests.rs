use rcgen::{CertificateParams, KeyPair, date_time_ymd};

use super::*;

/// A certificate that is valid from the first to the eleventh of January.
fn certificate(year: i32) -> Certificate {
    let (key, mut params) = (KeyPair::generate().unwrap(), CertificateParams::default());
    (params.not_before, params.not_after) = (date_time_ymd(year, 1, 1), date_time_ymd(year, 1, 11));
    let pem = key.serialize_pem() + &params.self_signed(&key).unwrap().pem();
    Certificate::parse(&pem, &pem).unwrap()
}

/// Sources whose kubeconfig embeds a certificate of that year.
fn sources(dir: &Path, year: i32) -> Sources {
    let file = json!({
        "clusters": [{"name": "a", "cluster": {"server": "http://127.0.0.1:1"}}],
        "users": [{"name": "a", "user": certificate(year).auth_info().unwrap()}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "current-context": "a",
    });
    std::fs::write(dir.join("kubeconfig"), file.to_string()).unwrap();
    Sources {
        node: "a".to_owned(),
        kubeconfig: dir.join("kubeconfig"),
        bootstrap: Some(dir.join("bootstrap")),
        cert_dir: dir.join("pki"),
        rotates: true,
    }
}

#[test]
fn renewal_is_due_after_70_to_90_percent() {
    let due = |jitter| {
        let time = certificate(2030).renewal_time(jitter);
        time.round(jiff::Unit::Second).unwrap().to_string()
    };
    assert_eq!(
        [due(0.0), due(1.0)],
        ["2030-01-08T00:00:00Z", "2030-01-10T00:00:00Z"]
    );
}

#[tokio::test]
async fn the_newer_of_the_embedded_and_the_stored_certificate_is_used() {
    let dir = tempfile::tempdir().unwrap();
    for (embedded, used, is_expired) in
        [(2001, 2001, true), (2200, 2200, false), (2002, 2200, false)]
    {
        let sources = sources(dir.path(), embedded);
        let (own, _) = sources.load_own().await.unwrap();
        let stored = Certificate::load(&sources.cert_dir, Purpose::Client).unwrap();
        assert_eq!(own.expires, Some(certificate(used).not_after));
        assert_eq!(own.expires, Some(stored.not_after));
        assert_eq!(sources.bootstrap_for(Some(&own)).is_some(), is_expired);
    }
    assert_eq!(
        std::fs::read_dir(dir.path().join("pki")).unwrap().count(),
        2
    );
}

#[tokio::test]
async fn without_either_kubeconfig_the_error_names_both() {
    let dir = tempfile::tempdir().unwrap();
    let sources = sources(dir.path(), 2200);
    std::fs::remove_file(&sources.kubeconfig).unwrap();
    let error = connect(sources).await.err().unwrap().to_string();
    assert!(
        error.contains("/kubeconfig: ") && error.contains("/bootstrap: "),
        "{error}"
    );
}
