//! The Secrets that every scenario has.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, IsCa, Issuer, KeyIdMethod, KeyPair, RevokedCertParams, SanType, date_time_ymd,
};

/// Each user is named after their hash, which OpenSSL, libxcrypt or Python has made of `open sesame: 123456`.
const USERS: &str = include_str!("users.htpasswd");

type Signer = Issuer<'static, KeyPair>;

/// Their names and keys.
pub(super) fn all() -> Vec<(&'static str, Vec<(&'static str, String)>)> {
    let (ca_pem, ca) = issue("CA", None);
    let (middle_pem, middle) = issue("Middle CA", Some(&ca));
    let pair = |name, signer, chain: &str| {
        let (pem, own) = issue(name, signer);
        (
            name,
            vec![
                ("tls.crt", pem + chain),
                ("tls.key", own.key().serialize_pem()),
                ("ca.crt", ca_pem.clone()),
            ],
        )
    };
    let list = CertificateRevocationListParams {
        this_update: date_time_ymd(2020, 1, 1),
        next_update: date_time_ymd(4000, 1, 1),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: vec![RevokedCertParams {
            serial_number: b"bob".to_vec().into(),
            revocation_time: date_time_ymd(2020, 1, 1),
            reason_code: None,
            invalidity_date: None,
        }],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    vec![
        pair("site", Some(&ca), ""),
        pair("ann", Some(&ca), ""),
        pair("bob", Some(&ca), ""),
        pair("deep", Some(&middle), &middle_pem),
        pair("stranger", None, ""),
        ("ca", vec![("ca.crt", ca_pem.clone())]),
        ("other-ca", vec![("ca.crt", issue("Other CA", None).0)]),
        (
            "revoking",
            vec![
                ("ca.crt", ca_pem.clone()),
                ("ca.crl", list.signed_by(&ca).unwrap().pem().unwrap()),
            ],
        ),
        ("hashes", vec![("auth", USERS.to_owned())]),
        ("users", vec![("auth", "ann:{PLAIN}a\n".to_owned())]),
        ("map", vec![("bob", "{PLAIN}b\n".to_owned())]),
    ]
}

fn issue(name: &str, signer: Option<&Signer>) -> (String, Signer) {
    let (mut params, key) = (
        CertificateParams::new(["*.site.test".to_owned()]).unwrap(),
        KeyPair::generate().unwrap(),
    );
    params.subject_alt_names.push(SanType::URI(
        format!("spiffe://test/{}", name.replace(' ', ""))
            .try_into()
            .unwrap(),
    ));
    params.serial_number = Some(name.as_bytes().to_vec().into());
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::OrganizationName, "Å, B\n");
    params.distinguished_name.push(DnType::CommonName, name);
    if name.ends_with("CA") {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    let certificate =
        signer.map_or_else(|| params.self_signed(&key), |it| params.signed_by(&key, it));
    (certificate.unwrap().pem(), Issuer::new(params, key))
}
