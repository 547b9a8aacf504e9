//! Valid and invalid certificates and tokens.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, KeyPair,
};
use serde_json::{Value, json};

use crate::wire::Identity;

/// A test CA.
pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(crate) fn new(name: &str) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        Self(CertifiedIssuer::self_signed(params, key).unwrap())
    }

    /// Its certificate, PEM.
    pub(crate) fn pem(&self) -> String {
        self.0.pem()
    }

    /// A client certificate that is valid for an hour.
    pub(crate) fn client(&self, name: &str, groups: &[&str]) -> Identity {
        let now = SystemTime::now();
        let hour = Duration::from_secs(3600);
        self.client_within(name, groups, now - hour, now + hour)
    }

    /// A client certificate with this validity period.
    pub(crate) fn client_within(
        &self,
        name: &str,
        groups: &[&str],
        from: SystemTime,
        until: SystemTime,
    ) -> Identity {
        self.sign(
            name,
            groups,
            from,
            until,
            ExtendedKeyUsagePurpose::ClientAuth,
        )
    }

    /// A certificate for server authentication only.
    pub(crate) fn server(&self, name: &str, groups: &[&str]) -> Identity {
        let now = SystemTime::now();
        let hour = Duration::from_secs(3600);
        self.sign(
            name,
            groups,
            now - hour,
            now + hour,
            ExtendedKeyUsagePurpose::ServerAuth,
        )
    }

    /// A serving certificate for this host name, valid for an hour.
    pub(crate) fn host(&self, name: &str) -> Identity {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.not_after = (SystemTime::now() + Duration::from_secs(3600)).into();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let key = KeyPair::generate().unwrap();
        Identity {
            cert: params.signed_by(&key, &self.0).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }

    fn sign(
        &self,
        name: &str,
        groups: &[&str],
        from: SystemTime,
        until: SystemTime,
        usage: ExtendedKeyUsagePurpose,
    ) -> Identity {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.not_before = from.into();
        params.not_after = until.into();
        params.extended_key_usages = vec![usage];
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, name);
        for group in groups {
            params
                .distinguished_name
                .push(DnType::OrganizationName, *group);
        }
        let key = KeyPair::generate().unwrap();
        Identity {
            cert: params.signed_by(&key, &self.0).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }
}

/// The unverified claims of a token.
pub(crate) fn claims(token: &str) -> Value {
    part(token, 1)
}

/// The header of a token.
pub(crate) fn header(token: &str) -> Value {
    part(token, 0)
}

fn part(token: &str, at: usize) -> Value {
    let part = token.split('.').nth(at).unwrap();
    serde_json::from_slice(&BASE64.decode(part).unwrap()).unwrap()
}

/// A token with these claims, signed by an ECDSA key (PEM).
pub(crate) fn signed(claims: &Value, key: &str, id: &Value) -> String {
    let header = Header {
        kid: id.as_str().map(str::to_owned),
        ..Header::new(Algorithm::ES256)
    };
    let key = EncodingKey::from_ec_pem(key.as_bytes()).unwrap();
    jsonwebtoken::encode(&header, claims, &key).unwrap()
}

/// A token that a public key "signed" as if it were a shared secret.
pub(crate) fn signed_by_secret(claims: &Value, secret: &[u8], id: &Value) -> String {
    let header = Header {
        kid: id.as_str().map(str::to_owned),
        ..Header::new(Algorithm::HS256)
    };
    jsonwebtoken::encode(&header, claims, &EncodingKey::from_secret(secret)).unwrap()
}

/// An unsigned token.
pub(crate) fn unsigned(claims: &Value, algorithm: &str, id: &Value) -> String {
    let header = json!({"alg": algorithm, "kid": id, "typ": "JWT"});
    let encoded = [&header, claims].map(|part| BASE64.encode(part.to_string()));
    format!("{}.", encoded.join("."))
}

/// A new ECDSA key, PEM.
pub(crate) fn key() -> String {
    KeyPair::generate().unwrap().serialize_pem()
}

/// The Unix time `ahead` seconds from now.
pub(crate) fn seconds(ahead: i64) -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    i64::try_from(since.as_secs()).unwrap() + ahead
}
