//! The crypto provider and the protocol versions that the settings select.

use std::sync::Arc;

use rustls::SupportedCipherSuite;
use rustls::crypto::{CryptoProvider, ring};

use crate::{Settings, Suite, Version, curves};

/// The crypto provider with the configured suites.
pub(crate) fn provider(settings: &Settings) -> Arc<CryptoProvider> {
    let mut provider = ring::default_provider();
    curves::add_to(&mut provider);
    if !settings.suites.is_empty() {
        provider.cipher_suites.retain(|offered| match offered {
            SupportedCipherSuite::Tls13(_) => true,
            SupportedCipherSuite::Tls12(_) => {
                settings.suites.contains(&Suite(Some(offered.suite())))
            }
        });
    }
    Arc::new(provider)
}

/// The enabled TLS versions.
pub(crate) fn versions(settings: &Settings) -> Vec<&'static rustls::SupportedProtocolVersion> {
    let min = settings.min.unwrap_or(Version::Tls12);
    let max = settings.max.unwrap_or(Version::Tls13);
    let all = [
        (Version::Tls13, &rustls::version::TLS13),
        (Version::Tls12, &rustls::version::TLS12),
    ];
    let enabled = all.into_iter();
    enabled
        .filter(|(version, _)| (min..=max).contains(version))
        .map(|(_, version)| version)
        .collect()
}
