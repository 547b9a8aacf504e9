//! The certificates of Ingresses, on port 443.

use super::ingresses::{Draft, HTTPS};
use super::{Builder, key};
use crate::certificate::Certificate;
use crate::host::intersect;
use crate::objects::Problem;

impl Builder<'_> {
    /// Decides which Ingresses have TLS.
    pub(super) fn add_certificates(&mut self, drafts: &mut [Draft<'_>]) {
        let has_default = !drafts.is_empty() && self.add_default_certificate();
        for draft in &mut *drafts {
            draft.has_tls = has_default;
            self.add_own_certificates(draft);
        }
        for draft in drafts {
            let unnamed = draft.ingress.tls.iter().filter(|it| it.1.is_none());
            for host in unnamed.flat_map(|it| &it.0) {
                draft.has_tls = true;
                let placeholder = Certificate::self_signed();
                if self
                    .certificate_for(host)
                    .is_none_or(|it| it == placeholder)
                {
                    let message = format!(
                        "Host {host:?} has a self-signed certificate: set secretName, or the gateway's defaultCertificate"
                    );
                    draft.problems.push(Problem::new("NoCertificate", message));
                    self.add_certificate(draft, host, placeholder);
                }
            }
        }
    }

    pub(super) fn certificate_for(&self, host: &str) -> Option<&Certificate> {
        self.table
            .ports
            .get(&HTTPS)?
            .certificates
            .best(host)?
            .first()
    }

    /// Whether a `tls` entry or a listener names a host.
    pub(super) fn has_named_certificate(&self, host: &str) -> bool {
        let port = self.table.ports.get(&HTTPS);
        port.is_some_and(|port| {
            port.certificates
                .matching(host)
                .any(|(pattern, all)| pattern.rank > 0 && !all.is_empty())
        })
    }

    fn add_default_certificate(&mut self) -> bool {
        let Some(secret) = &self.snapshot.settings.default_certificate else {
            return false;
        };
        let added = self
            .certificate(("Ingress", &secret.namespace), secret)
            .and_then(|certificate| {
                self.port(HTTPS, true)?
                    .certificates
                    .entry("")
                    .insert(0, certificate);
                Ok(())
            });
        added
            .map_err(|it| self.warn(&self.snapshot.settings.reference, it))
            .is_ok()
    }

    fn add_own_certificates(&mut self, draft: &mut Draft<'_>) {
        let namespace = &draft.key.namespace;
        for (hosts, name) in draft
            .ingress
            .tls
            .iter()
            .filter_map(|it| Some((&it.0, it.1.as_ref()?)))
        {
            let resolved = self.certificate(("Ingress", namespace), &key(namespace, name));
            let Some(certificate) = draft.report(resolved) else {
                continue;
            };
            draft.has_tls = true;
            let is_covered = |host: &str| hosts.iter().any(|it| intersect(it, host));
            let aliases = draft
                .sites
                .iter()
                .filter(|it| it.1.alias_of.as_deref().is_some_and(is_covered) && !is_covered(it.0));
            let aliases: Vec<&str> = aliases.map(|it| it.0).collect();
            for host in hosts.iter().map(String::as_str).chain(aliases) {
                self.add_certificate(draft, host, &certificate);
            }
        }
    }

    fn add_certificate(&mut self, draft: &mut Draft<'_>, host: &str, certificate: &Certificate) {
        if draft
            .report(self.check_host(host, &draft.key.namespace, false))
            .is_some()
            && let Some(port) = draft.report(self.port(HTTPS, true))
        {
            port.certificates.entry(host).push(certificate.clone());
        }
    }
}
