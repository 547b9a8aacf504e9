//! The choices that a seed stands for. The first seeds have one unusual choice each, and later ones mix them.

use std::fmt;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

/// Generated images that both runtimes run. The choices of one list exclude each other.
const IMAGES: [&[&str]; 4] = [
    &[
        "unpadded tar",
        "implied opaque",
        "implied over file",
        "link with mode",
        "owner -1",
        "owner -2",
        "odd paths",
        "empty records",
        "repeated entry",
        "empty layer",
        "layer of no bytes",
        "repeated layer",
    ],
    &[
        "plain",
        "zstd",
        "zstd skippable",
        "zstd window",
        "gzip members",
        "gzip labelled zstd",
    ],
    &[
        "lower-case keys",
        "repeated keys",
        "nulls",
        "broken unicode",
        "user name",
        "user and group",
        "numeric group",
        "new directory",
        "repeated variable",
        "empty entrypoint",
    ],
    &[
        "docker types",
        "index",
        "nested index",
        "uname architecture",
        "no os",
        "no platform",
        "attestation",
        "urls",
        "upper-case keys",
    ],
];
/// Images of real builders, in place of a generated one.
const BUILDERS: &[&str] = &[
    "umoci repack",
    "umoci insert",
    "buildah oci",
    "buildah docker",
    "buildah zstd:chunked",
    "buildah index",
];
/// Registries that both runtimes pull from.
const REGISTRIES: [&[&str]; 4] = [
    &[
        "basic",
        "anonymous token",
        "password token",
        "oauth only",
        "identity token",
        "null access_token",
        "both tokens",
        "two scopes",
        "wrong scope",
        "escaped challenge",
    ],
    &[
        "redirect",
        "blob redirect",
        "content encoding",
        "no head",
        "no digest header",
        "chunked",
    ],
    &[
        "mirror",
        "mirror 404",
        "mirror 500",
        "mirror 403",
        "mirror down",
        "mirror without tags",
        "mirror pulls only",
    ],
    &["tls", "tls chain", "tls unverified", "tls client"],
];
/// The choices with which neither runs the image, and what Pintle's error must name.
const BROKEN: &[(&str, &str)] = &[
    ("numeric user", "config.User"),
    ("unknown user", "user nobody-here"),
    ("unknown group", "group nobody-here"),
    ("huge user", "4294967296"),
    ("truncated tar", "layer sha256:"),
    ("link to lower layer", "t/link"),
    ("umoci whiteout below file", "t/to-file/.wh.a"),
    ("wrong diff ID", "expected sha256:"),
    ("foreign platform", "platform"),
    ("wrong password", "access denied"),
    ("urls with token", "layer sha256:"),
    ("tls untrusted", "UnknownIssuer"),
    ("tls misnamed", "not valid for name"),
    ("tls without client", "failed to do request"),
];
/// Deliberate differences, as in `node/runtime/tests/README.md`.
const ONLY_PINTLE: &[&str] = &[
    "implied below file",
    "mirror corrupt",
    "wrong content encoding",
];
const ONLY_CONTAINERD: &[&str] = &["redirect with password"];
pub(crate) const OTHER_OUTPUT: &[&str] = &[
    "implied over symlink",
    "implied after deletion",
    "user name without kubelet",
];

#[derive(Clone, Default)]
pub(crate) struct Variant {
    pub(crate) seed: usize,
    pub(crate) choices: Vec<&'static str>,
}

impl Variant {
    pub(crate) fn new(seed: usize) -> Self {
        let mut variant = Self {
            seed,
            choices: Vec::new(),
        };
        if let Some(choice) = all_choices().nth(seed) {
            variant.choices.push(choice);
            return variant;
        }
        let mut random = variant.random();
        let mut lists = Vec::new();
        if random.random_bool(0.06) {
            variant.choices.extend(BUILDERS.choose(&mut random));
        } else {
            lists.extend(IMAGES);
        }
        lists.extend(REGISTRIES);
        for choices in lists {
            if random.random_bool(0.6) {
                variant.choices.extend(choices.choose(&mut random));
            }
        }
        if variant.needs_login() {
            variant.choices.retain(|choice| *choice != "redirect");
        }
        variant
    }

    pub(crate) fn random(&self) -> StdRng {
        StdRng::seed_from_u64(self.seed as u64)
    }

    pub(crate) fn has(&self, choice: &str) -> bool {
        assert!(all_choices().any(|it| it == choice), "{choice}");
        self.choices.contains(&choice)
    }

    pub(crate) fn has_any(&self, choices: &[&str]) -> bool {
        choices.iter().any(|choice| self.has(choice))
    }

    pub(crate) fn builder(&self) -> Option<&'static str> {
        let first = self.choices.first().copied();
        first.filter(|choice| choice.starts_with("umoci") || choice.starts_with("buildah"))
    }

    /// A kubelet names the image's user in its request, and the image's group then has no effect.
    pub(crate) fn is_run_by_kubelet(&self) -> bool {
        if self.has_any(&["user and group", "numeric group"]) {
            return self.seed.is_multiple_of(2);
        }
        !self.has_any(&["unknown group", "user name without kubelet"])
    }

    /// A part of Pintle's error, if neither runtime runs the image.
    pub(crate) fn error(&self) -> Option<&'static str> {
        let broken = BROKEN.iter().find(|(choice, _)| self.has(choice));
        broken.map(|(_, error)| *error)
    }

    pub(crate) fn needs_login(&self) -> bool {
        self.has_any(&[
            "basic",
            "password token",
            "oauth only",
            "identity token",
            "wrong password",
            "redirect with password",
        ])
    }

    pub(crate) fn needs_authorization(&self) -> bool {
        self.needs_login()
            || self.has_any(&[
                "anonymous token",
                "urls with token",
                "null access_token",
                "both tokens",
                "two scopes",
                "wrong scope",
                "escaped challenge",
            ])
    }

    /// Whether containerd and Pintle are expected to run the image.
    pub(crate) fn runs_with(&self) -> (bool, bool) {
        if self.error().is_some() {
            return (false, false);
        }
        if self.has("layer of no bytes") && self.has("plain") {
            return (false, true);
        }
        (!self.has_any(ONLY_PINTLE), !self.has_any(ONLY_CONTAINERD))
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "seed {}: {}", self.seed, self.choices.join(", "))
    }
}

fn all_choices() -> impl Iterator<Item = &'static str> {
    IMAGES
        .into_iter()
        .chain(REGISTRIES)
        .chain([BUILDERS, ONLY_PINTLE, ONLY_CONTAINERD, OTHER_OUTPUT])
        .flatten()
        .copied()
        .chain(BROKEN.iter().map(|(choice, _)| *choice))
}
