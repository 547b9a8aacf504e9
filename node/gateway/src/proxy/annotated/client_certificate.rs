//! Client certificates. They are verified against the CAs of the request's route, whatever name the handshake had.

use std::sync::Arc;

use http::request::Parts;
use http::{HeaderValue, StatusCode};
use nginxcompat::{ClientCertificate, Verification};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rustls::CertificateError;
use rustls::pki_types::CertificateDer;
use x509_parser::objects::{oid_registry, oid2abbrev};
use x509_parser::prelude::{AttributeTypeAndValue, FromDer as _, X509Certificate, X509Name};

use super::{Call, Reply};
use crate::proxy::{exchange, message};
use crate::trust::{self, CaBundle};

const SUCCESS: &str = "SUCCESS";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');

/// The result for a connection's certificate. It holds for further requests with the same CAs and depth.
pub(in crate::proxy) struct Verified {
    ca: Arc<CaBundle>,
    depth: u32,
    result: &'static str,
    subject: String,
    issuer: String,
}

impl Call<'_> {
    pub(super) fn client_certificate(&self) -> Option<(&ClientCertificate, &Arc<CaBundle>)> {
        let (options, ca) = self.policy.client_ca.as_ref()?;
        Some((options.access.client_certificate.as_ref()?, ca))
    }

    pub(super) fn check_client_certificate(&self, request: &mut Parts) -> Result<(), Reply> {
        let (Some((wanted, ca)), connection) =
            (self.client_certificate(), self.exchange.connection)
        else {
            return Ok(());
        };
        // With a 421 the client opens a new connection, whose handshake requests the certificate.
        if let Some(name) = &connection.server_name
            && (connection.client_chain.is_none()
                || message::host_name(request).as_deref() != Some(name))
        {
            return Err(StatusCode::MISDIRECTED_REQUEST.into());
        }
        let (chain, mut cached) = (
            connection.client_chain.as_deref().unwrap_or_default(),
            connection.verified.lock(),
        );
        cached.take_if(|it| !Arc::ptr_eq(&it.ca, ca) || it.depth != wanted.depth);
        let verified =
            cached.get_or_insert_with(|| Box::new(Verified::new(chain, ca, wanted.depth)));
        let is_valid = verified.result == SUCCESS;
        let passes = match wanted.verification {
            Verification::Required => is_valid,
            Verification::Optional => is_valid || chain.is_empty(),
            Verification::Reported => true,
        };
        if !passes {
            return Err(match &wanted.error_page {
                Some(url) => exchange::redirect(StatusCode::FOUND, url.url(request, None)).into(),
                None => StatusCode::BAD_REQUEST.into(),
            });
        }
        if wanted
            .subject
            .as_ref()
            .is_some_and(|it| !is_valid || !it.is_match(verified.subject.as_bytes()))
        {
            return Err(StatusCode::FORBIDDEN.into());
        }
        let pem = chain
            .first()
            .filter(|_| wanted.is_passed_on)
            .map(|it| escaped_pem(it))
            .unwrap_or_default();
        let headers = [
            ("ssl-client-verify", verified.result),
            ("ssl-client-subject-dn", &verified.subject),
            ("ssl-client-issuer-dn", &verified.issuer),
            ("ssl-client-cert", &pem),
        ];
        for (name, text) in headers.into_iter().filter(|it| !it.1.is_empty()) {
            request.headers.insert(
                name,
                HeaderValue::from_str(text).map_err(|_| StatusCode::BAD_REQUEST)?,
            );
        }
        Ok(())
    }
}

impl Verified {
    fn new(chain: &[CertificateDer<'_>], ca: &Arc<CaBundle>, depth: u32) -> Self {
        let result = match ca.verify_client(trust::truncated(chain, depth)) {
            Ok(()) => SUCCESS,
            Err(_) if chain.is_empty() => "NONE",
            Err(CertificateError::Expired) => "FAILED:certificate has expired",
            Err(CertificateError::Revoked) => "FAILED:certificate revoked",
            Err(_) => "FAILED:unable to verify the first certificate",
        };
        let leaf = chain
            .first()
            .and_then(|it| X509Certificate::from_der(it).ok());
        let [subject, issuer] = leaf
            .map(|(_, it)| [it.subject(), it.issuer()].map(distinguished_name))
            .unwrap_or_default();
        Self {
            ca: ca.clone(),
            depth,
            result,
            subject,
            issuer,
        }
    }
}

/// In the form of RFC 2253.
fn distinguished_name(name: &X509Name<'_>) -> String {
    let mut parts: Vec<_> = name
        .iter()
        .map(|it| it.iter().map(attribute).collect::<Vec<_>>().join("+"))
        .collect();
    parts.reverse();
    parts.join(",")
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let name = match oid2abbrev(attribute.attr_type(), oid_registry()) {
        Ok("Email") => "emailAddress".to_owned(),
        Ok(name) => name.to_owned(),
        Err(_) => attribute.attr_type().to_id_string(),
    };
    let value = attribute.as_slice();
    let escaped = value.iter().enumerate().map(|(at, &byte)| {
        let is_special = b",+\"\\<>;".contains(&byte)
            || (at == 0 && b" #".contains(&byte))
            || (at + 1 == value.len() && byte == b' ');
        match byte {
            _ if is_special => format!("\\{}", char::from(byte)),
            b' '..=b'~' => char::from(byte).to_string(),
            _ => format!("\\{byte:02X}"),
        }
    });
    format!("{name}={}", String::from_iter(escaped))
}

fn escaped_pem(der: &[u8]) -> String {
    utf8_percent_encode(&pki::certificate_pem(der), ESCAPED).to_string()
}
