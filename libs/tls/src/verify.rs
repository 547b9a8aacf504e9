//! Verifiers for client and server certificates.
//!
//! rustls verifies the chain. This module adds Go's rules: the names that flags allow, and that a certificate which is
//! itself in the CA bundle is trusted, whether or not it is a CA. A chain that rustls rejects gets a second check in
//! [`chain`].

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DistinguishedName, Error, SignatureScheme};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::chain::{self, Usage};
use crate::files::{Authorities, roots};
use crate::names::{Names, common_name, is_for_host};
use crate::{Allowed, Settings, signature};

/// Verifies client certificates.
#[derive(Debug)]
pub(crate) struct Clients {
    chains: Arc<dyn ClientCertVerifier>,
    roots: Vec<CertificateDer<'static>>,
    allowed: Allowed,
}

impl Clients {
    pub(crate) fn new(
        settings: &Settings,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Arc<Self>, crate::Error> {
        let (store, roots) = roots(&settings.trusted_ca)?;
        let builder =
            WebPkiClientVerifier::builder_with_provider(Arc::new(store), provider.clone());
        let chains = builder
            .build()
            .map_err(|why| crate::Error::malformed(&settings.trusted_ca, why))?;
        Ok(Arc::new(Self {
            chains,
            roots,
            allowed: settings.allowed.clone(),
        }))
    }
}

impl ClientCertVerifier for Clients {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chains.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.chains.verify_client_cert(leaf, chain, now) {
            Err(Error::InvalidCertificate(why)) => {
                second_check(why, &self.roots, leaf, chain, now, Role::Client)?;
            }
            other => {
                other?;
            }
        }
        is_allowed(leaf, &self.allowed)?;
        Ok(ClientCertVerified::assertion())
    }

    signature::verifier_methods!();

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}

/// Verifies server certificates.
#[derive(Debug)]
pub(crate) struct Servers {
    chains: Chains,
    provider: Arc<CryptoProvider>,
    roots: Vec<CertificateDer<'static>>,
    allowed: Allowed,
}

#[derive(Debug)]
enum Chains {
    /// The server's chain is not verified.
    Unchecked,
    /// There are no trusted CAs.
    NoRoots,
    Checked(Arc<WebPkiServerVerifier>),
}

impl Servers {
    /// Verifies against a CA bundle.
    pub(crate) fn new(
        (store, roots): Authorities,
        settings: &Settings,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Arc<Self>, crate::Error> {
        let chains = if store.is_empty() {
            Chains::NoRoots
        } else {
            let builder =
                WebPkiServerVerifier::builder_with_provider(Arc::new(store), provider.clone());
            let built = builder.build();
            Chains::Checked(
                built.map_err(|why| crate::Error::malformed(&settings.trusted_ca, why))?,
            )
        };
        Ok(Arc::new(Self {
            chains,
            provider: provider.clone(),
            roots,
            allowed: settings.allowed.clone(),
        }))
    }

    /// A verifier that accepts any server certificate.
    pub(crate) fn any(settings: &Settings, provider: &Arc<CryptoProvider>) -> Arc<Self> {
        Arc::new(Self {
            chains: Chains::Unchecked,
            provider: provider.clone(),
            roots: Vec::new(),
            allowed: settings.allowed.clone(),
        })
    }
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match &self.chains {
            Chains::Unchecked => {}
            Chains::NoRoots => return Err(CertificateError::UnknownIssuer.into()),
            Chains::Checked(chains) => {
                let role = Role::Server(name);
                match chains.verify_server_cert(leaf, chain, name, ocsp, now) {
                    Err(Error::InvalidCertificate(why)) => {
                        second_check(why, &self.roots, leaf, chain, now, role)?;
                    }
                    other => {
                        other?;
                    }
                }
            }
        }
        is_allowed(leaf, &self.allowed)?;
        Ok(ServerCertVerified::assertion())
    }

    signature::verifier_methods!();

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}

/// The purpose for which a certificate is verified.
#[derive(Clone, Copy)]
enum Role<'a> {
    Client,
    Server(&'a ServerName<'a>),
}

/// Applies Go's rules to a chain that rustls has rejected for the reason `first`.
fn second_check(
    first: CertificateError,
    roots: &[CertificateDer<'static>],
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
    role: Role<'_>,
) -> Result<(), CertificateError> {
    if is_root(leaf, roots, now, role) {
        return Ok(());
    }
    let second = match role {
        Role::Client => chain::verify(roots, leaf, intermediates, now, Usage::Client),
        Role::Server(name) if is_for_host(leaf, &name.to_str()) => {
            chain::verify(roots, leaf, intermediates, now, Usage::Server)
        }
        Role::Server(name) => Err(CertificateError::NotValidForNameContext {
            expected: name.to_owned(),
            presented: Names::of(leaf).hosts,
        }),
    };
    second.map_err(|second| match first {
        // rustls rejected only the certificate's form, so the second error is the relevant one.
        CertificateError::Other(_) => second,
        first => first,
    })
}

/// Whether a certificate is itself in the CA bundle, currently valid, and usable for this purpose.
fn is_root(
    leaf: &CertificateDer<'_>,
    roots: &[CertificateDer<'static>],
    now: UnixTime,
    role: Role<'_>,
) -> bool {
    if !roots.iter().any(|root| root == leaf) {
        return false;
    }
    let Ok((_, certificate)) = X509Certificate::from_der(leaf) else {
        return false;
    };
    let validity = certificate.validity();
    let now = now.as_secs() as i64;
    let is_valid =
        (validity.not_before.timestamp()..=validity.not_after.timestamp()).contains(&now);
    let usage = certificate.extended_key_usage().ok().flatten();
    let is_for = |has: fn(&x509_parser::extensions::ExtendedKeyUsage<'_>) -> bool| {
        usage
            .as_ref()
            .is_none_or(|usage| usage.value.any || has(usage.value))
    };
    is_valid
        && match role {
            Role::Client => is_for(|usage| usage.client_auth),
            Role::Server(name) => {
                is_for(|usage| usage.server_auth) && is_for_host(leaf, &name.to_str())
            }
        }
}

fn is_allowed(leaf: &CertificateDer<'_>, allowed: &Allowed) -> Result<(), Error> {
    let passes = match allowed {
        Allowed::All => true,
        Allowed::CommonNames(names) => {
            // A certificate without a common name has an empty one.
            let name = common_name(leaf).unwrap_or_default();
            names.contains(&name)
        }
        Allowed::Hosts(hosts) => hosts.iter().any(|host| is_for_host(leaf, host)),
    };
    match passes {
        true => Ok(()),
        // The peer gets the alert bad_certificate, as from Go. rustls' own name errors use the variant that lists the
        // presented names.
        false => Err(CertificateError::NotValidForName.into()),
    }
}
