//! The certificates of Ingresses, on port 443.

use std::collections::BTreeSet;

use super::ingresses::{Draft, HTTPS};
use super::{Builder, key};
use crate::addressing::EntryName;
use crate::certificate::Certificate;
use crate::host::{HostMatch, intersect};
use crate::objects::Problem;

impl<'a> Builder<'a> {
    /// Adds the certificates of an entry point's Ingresses, and returns the hosts that are served over HTTPS. As in
    /// ingress-nginx, that holds for all Ingresses of a host.
    pub(super) fn add_certificates(
        &mut self,
        entry: &EntryName,
        drafts: &mut [Draft<'a>],
    ) -> BTreeSet<&'a str> {
        for draft in &mut *drafts {
            self.add_own_certificates(draft);
        }
        let has_default = !drafts.is_empty() && self.add_default_certificate(entry);
        for draft in &mut *drafts {
            self.add_placeholders(draft);
        }
        let mut hosts = BTreeSet::new();
        for draft in drafts {
            let has_tls = has_default || !draft.ingress.tls.is_empty();
            let own = draft.sites.iter().map(|it| it.0);
            hosts.extend(own.filter(|it| has_tls || self.borrows_certificate(draft, it)));
        }
        hosts
    }

    /// How the patterns that have a certificate match a host. The rank 0 is for the default one.
    pub(super) fn certificate_patterns(
        &self,
        entry: &EntryName,
        host: &str,
    ) -> impl Iterator<Item = HostMatch> {
        let port = self.table.port(entry, HTTPS).into_iter();
        let matches = port.flat_map(|it| it.certificates.matching(host));
        matches.filter(|it| !it.1.is_empty()).map(|it| it.0)
    }

    /// Whether an Ingress without `tls` is served with another's certificate. A wildcard alone publishes no plain site
    /// on port 443, which may be the only one that a router forwards.
    fn borrows_certificate(&self, draft: &Draft<'_>, host: &str) -> bool {
        let takes_wildcard =
            !draft.ingress.options.is_empty() || self.snapshot.settings.ssl_redirect == Some(true);
        self.certificate_patterns(&draft.entry, host)
            .any(|it| it.rank > 0 && (takes_wildcard || it.labels == 0))
    }

    fn add_default_certificate(&mut self, entry: &EntryName) -> bool {
        let settings = &self.snapshot.settings;
        let Some(secret) = &settings.default_certificate else {
            return false;
        };
        let resolved = self.certificate(("Ingress", &secret.namespace), secret);
        let added = self.port(entry, HTTPS, true).and_then(|port| {
            let all = port.certificates.entry("");
            if resolved.is_err() && all.is_empty() {
                all.push(Certificate::self_signed().clone());
            }
            all.insert(0, resolved?);
            Ok(())
        });
        if let Err(problem) = added {
            self.warn(&settings.reference, problem);
        }
        self.table.port(entry, HTTPS).is_some_and(|it| it.is_tls)
    }

    fn add_own_certificates(&mut self, draft: &mut Draft<'a>) {
        let namespace = &draft.key.namespace;
        for (hosts, name) in &draft.ingress.tls {
            let Some(name) = name else {
                continue;
            };
            match self.certificate(("Ingress", namespace), &key(namespace, name)) {
                Ok(certificate) => {
                    for host in with_aliases(draft, hosts) {
                        self.add_certificate(draft, host, &certificate);
                    }
                }
                Err(_) if draft.ingress.options.routing.is_passthrough => {}
                Err(problem) => draft.problems.push(problem),
            }
        }
    }

    /// Gives a self-signed certificate to the hosts of `tls` entries that have no other, as while one is being issued.
    fn add_placeholders(&mut self, draft: &mut Draft<'a>) {
        for (hosts, name) in &draft.ingress.tls {
            for host in with_aliases(draft, hosts) {
                let port = self.table.port(&draft.entry, HTTPS);
                let found = port.and_then(|it| it.certificates.best(host)?.first());
                if found.is_some_and(|it| it != Certificate::self_signed()) {
                    continue;
                }
                if name.is_none() && !draft.ingress.options.routing.is_passthrough {
                    let message = format!(
                        "Host {host:?} has a self-signed certificate: set secretName, or the gateway's defaultCertificate"
                    );
                    draft.problems.push(Problem::new("NoCertificate", message));
                }
                self.add_certificate(draft, host, Certificate::self_signed());
            }
        }
    }

    fn add_certificate(&mut self, draft: &mut Draft<'_>, host: &str, certificate: &Certificate) {
        let permitted = self.check_host(host, &draft.key.namespace, false);
        let port = permitted.and_then(|()| self.port(&draft.entry, HTTPS, true));
        if let Some(port) = draft.report(port) {
            let all = port.certificates.entry(host);
            if !all.contains(certificate) {
                all.push(certificate.clone());
            }
        }
    }
}

/// The hosts of a `tls` entry, and those that annotations derive from them.
fn with_aliases<'a>(draft: &Draft<'a>, hosts: &'a [String]) -> Vec<&'a str> {
    let is_covered = |host: &str| hosts.iter().any(|it| intersect(it, host));
    let aliases = draft
        .sites
        .iter()
        .filter(|it| it.1.alias_of.as_deref().is_some_and(is_covered) && !is_covered(it.0));
    hosts
        .iter()
        .map(String::as_str)
        .chain(aliases.map(|it| it.0))
        .collect()
}
