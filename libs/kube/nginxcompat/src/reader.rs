//! Reads annotations by name, and keeps track of those that are invalid or were never read.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use api::ingress::{Protection, is_controller_annotation, protections};
use http::HeaderValue;
use ipnet::IpNet;

use crate::finding::{Effect, Finding};
use crate::template::Template;
use crate::{PREFIX, value};

/// The prefix of ingress-nginx's first releases. Charts still write it beside the current one.
const OLD_PREFIX: &str = "ingress.kubernetes.io/";
/// Beginnings of names that only make authentication faster.
const TUNING: [&str; 2] = ["auth-cache-", "auth-keepalive"];
/// Beginnings of names whose invalid value closes the Ingress, although they restrict no client.
const CRITICAL: [&str; 2] = ["proxy-ssl-", "canary"];
/// Beginnings of the keys for Google's controller, whose domains do not tell that they are an ingress controller's.
const GOOGLE: [&str; 3] = [
    "networking.gke.io/",
    "kubernetes.io/ingress.global-static-ip-name",
    "kubernetes.io/ingress.regional-static-ip-name",
];
/// Names the object from which that controller takes its redirect to HTTPS.
const FRONTEND_CONFIG: &str = "networking.gke.io/v1beta1.FrontendConfig";

pub(crate) struct Reader<'a> {
    namespace: &'a str,
    annotations: BTreeMap<&'a str, &'a str>,
    /// The keys that were read, each with what was expected if its value is invalid.
    taken: BTreeMap<&'a str, Option<&'static str>>,
    reported: Vec<Finding>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(namespace: &'a str, annotations: BTreeMap<&'a str, &'a str>) -> Self {
        Self {
            namespace,
            annotations,
            taken: BTreeMap::new(),
            reported: Vec::new(),
        }
    }

    /// Whether it has a value, valid or not.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    /// `None` if it is absent, empty or invalid.
    pub(crate) fn get<T>(
        &mut self,
        name: &str,
        expected: &'static str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Option<T> {
        let (key, text) = self.find(name)?;
        let parsed = parse(text);
        self.taken.insert(key, parsed.is_none().then_some(expected));
        parsed
    }

    /// Adds a finding about an annotation that was read.
    pub(crate) fn report(&mut self, name: &str, effect: Effect, detail: String) {
        self.reported.push(Finding {
            key: [PREFIX, name].concat(),
            effect,
            expected: None,
            protection: None,
            detail: Some(detail),
        });
    }

    /// Whether it is true under the old prefix, and absent under the current one.
    pub(crate) fn is_true_under_old_prefix(&mut self, name: &str) -> bool {
        let old_key = [OLD_PREFIX, name].concat();
        match self.annotations.get_key_value(old_key.as_str()) {
            Some((key, text)) if value::boolean(text.trim()) == Some(true) => {
                self.taken.insert(key, None);
                !self.has(name)
            }
            _ => false,
        }
    }

    /// `words` has the form `a, b or c`.
    pub(crate) fn word(&mut self, name: &str, words: &'static str) -> Option<&'static str> {
        let mut all = words.split(", ").flat_map(|it| it.split(" or "));
        self.get(name, words, |text| {
            all.find(|it| it.eq_ignore_ascii_case(text))
        })
    }

    pub(crate) fn boolean(&mut self, name: &str) -> Option<bool> {
        self.get(name, "true or false", value::boolean)
    }

    pub(crate) fn is_true(&mut self, name: &str) -> bool {
        self.boolean(name) == Some(true)
    }

    pub(crate) fn number(&mut self, name: &str) -> Option<u32> {
        self.get(name, "a whole number", |it| it.parse().ok())
    }

    pub(crate) fn seconds(&mut self, name: &str) -> Option<Duration> {
        self.get(name, "a positive number of seconds", |text| {
            let seconds: u32 = text.strip_suffix('s').unwrap_or(text).parse().ok()?;
            (seconds > 0).then(|| Duration::from_secs(seconds.into()))
        })
    }

    pub(crate) fn networks(&mut self, name: &str) -> Option<Vec<IpNet>> {
        self.get(
            name,
            "a comma-separated list of addresses and CIDRs",
            |it| value::list(it, value::network),
        )
    }

    pub(crate) fn header(&mut self, name: &str) -> Option<HeaderValue> {
        self.get(name, "text without variables", |it| {
            value::header(&value::one_line(it)).filter(|_| !it.contains('$'))
        })
    }

    pub(crate) fn token(&mut self, name: &str) -> Option<String> {
        self.get(
            name,
            "letters, digits, dots, hyphens and underscores",
            value::token,
        )
    }

    pub(crate) fn template(&mut self, name: &str) -> Option<Template> {
        self.get(
            name,
            "one line of text with supported variables",
            Template::parse,
        )
    }

    pub(crate) fn location(&mut self, name: &str) -> Option<Template> {
        self.get(
            name,
            "an HTTP URL or a path, with supported variables",
            value::location,
        )
    }

    /// The name of an object. Another namespace's is invalid: its author could use a Secret that they cannot read.
    pub(crate) fn reference(&mut self, name: &str) -> Option<String> {
        let own = self.namespace;
        self.get(
            name,
            "the name of an object in the Ingress's own namespace",
            |text| {
                let (namespace, name) = text.split_once('/').unwrap_or((own, text));
                value::token(name).filter(|_| namespace == own)
            },
        )
    }

    pub(crate) fn taken(&self) -> BTreeMap<String, String> {
        let keys = self.taken.keys();
        keys.map(|key| ((*key).to_owned(), self.annotations[key].to_owned()))
            .collect()
    }

    pub(crate) fn finish(self) -> Vec<Finding> {
        let mut requested = BTreeMap::from_iter(protections(self.annotations.clone()));
        let frontend = self.annotations.get(FRONTEND_CONFIG);
        if frontend.is_some_and(|it| !it.trim().is_empty()) {
            requested.insert(FRONTEND_CONFIG, Protection::HttpsOnly);
        }
        let finding = |(key, text): (&&str, &&str)| {
            let name = key.strip_prefix(PREFIX).unwrap_or_default();
            let is_in = |names: [&str; 2]| names.iter().any(|it| name.starts_with(it));
            let protection = requested.get(key).copied().filter(|_| !is_in(TUNING));
            let is_for_controller = is_controller_annotation(key)
                || GOOGLE.iter().any(|it| key.starts_with(*it))
                || (key.starts_with("pintle.io/") && *key != crate::permissions::SHARE_HOSTS_WITH);
            let expected = match self.taken.get(key) {
                Some(expected) => Some((*expected)?),
                None if self.repeats_current_key(key, text) => return None,
                None if protection.is_some() => None,
                None if is_for_controller && !text.trim().is_empty() => None,
                None => return None,
            };
            let effect = match protection {
                Some(Protection::HttpsOnly) => Effect::HttpsOnly,
                Some(_) => Effect::NotServed,
                None if expected.is_some() && is_in(CRITICAL) => Effect::NotServed,
                None => Effect::Ignored,
            };
            Some(Finding {
                key: (*key).to_owned(),
                effect,
                expected,
                protection,
                detail: None,
            })
        };
        let mut findings: Vec<_> = self.annotations.iter().filter_map(finding).collect();
        findings.extend(self.reported);
        findings.sort_by_key(|it| Reverse(it.effect));
        findings
    }

    /// Whether an annotation under the old prefix only repeats one under the current prefix.
    fn repeats_current_key(&self, key: &str, text: &str) -> bool {
        let current = key.strip_prefix(OLD_PREFIX).and_then(|it| self.find(it));
        current.is_some_and(|(_, current_text)| current_text == text.trim())
    }

    fn find(&self, name: &str) -> Option<(&'a str, &'a str)> {
        let (key, text) = self
            .annotations
            .get_key_value([PREFIX, name].concat().as_str())?;
        Some((*key, text.trim())).filter(|it| !it.1.is_empty())
    }
}
