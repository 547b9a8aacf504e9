//! Redirects, rewrites and further host names.

use http::StatusCode;

use crate::reader::Reader;
use crate::template::Template;
use crate::value;

pub(crate) const PASSTHROUGH: &str = "ssl-passthrough";
/// Each repeats the rules of a host.
const MAX_ALIASES: usize = 32;

/// Which requests an Ingress matches, and where they go.
#[derive(Debug)]
#[non_exhaustive]
pub struct Routing {
    /// `ssl-redirect`.
    pub ssl_redirect: Option<bool>,
    /// `force-ssl-redirect`.
    pub forces_ssl_redirect: bool,
    /// `temporal-redirect`, `permanent-redirect`, or a `rewrite-target` that is a URL.
    pub redirect: Option<(StatusCode, Template)>,
    /// `app-root`, as a URL.
    pub app_root: Option<Template>,
    /// `from-to-www-redirect`.
    pub redirects_www: bool,
    /// `use-regex`.
    pub uses_regex: bool,
    /// A `rewrite-target` that is a path.
    pub rewrite: Option<Template>,
    /// `server-alias`.
    pub aliases: Vec<String>,
    /// `ssl-passthrough`, unless another annotation needs the decrypted request.
    pub is_passthrough: bool,
}

impl Routing {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Self {
        reader.word("preserve-trailing-slash", "true");
        let mut rewrite = reader.get(
            "rewrite-target",
            "a path or an HTTP URL, with supported variables",
            |text| match value::is_url(text)
                && !text.contains('?')
                && !text.contains("$request_uri")
            {
                true => value::location(&format!("{text}$is_args$args")),
                false if text.starts_with('$') => Template::parse(text),
                false => value::location(text),
            },
        );
        let external = rewrite.take_if(|it| value::is_url(it.as_str()));
        let alias = |it: &str| {
            value::token(it.strip_prefix("*.").unwrap_or(it))
                .filter(|it| !it.starts_with('.'))
                .map(|_| it.to_ascii_lowercase())
        };
        // Other controllers read the old prefix too, and some redirect without a `tls` entry.
        let old_redirects =
            ["ssl-redirect", "force-ssl-redirect"].map(|it| reader.is_true_under_old_prefix(it));
        Self {
            is_passthrough: reader.is_true(PASSTHROUGH),
            ssl_redirect: reader.boolean("ssl-redirect"),
            forces_ssl_redirect: reader.is_true("force-ssl-redirect")
                || old_redirects.contains(&true),
            uses_regex: reader.is_true("use-regex") || external.is_some(),
            redirect: redirect(reader, "temporal-redirect", StatusCode::FOUND)
                .or_else(|| redirect(reader, "permanent-redirect", StatusCode::MOVED_PERMANENTLY))
                .or(external.map(|it| (StatusCode::FOUND, it))),
            app_root: reader.get("app-root", "a path other than /", |text| {
                value::location(&format!("$scheme://$http_host{text}"))
                    .filter(|_| text.starts_with('/') && text != "/")
            }),
            redirects_www: reader.is_true("from-to-www-redirect"),
            rewrite,
            aliases: reader
                .get(
                    "server-alias",
                    "a comma-separated list of at most 32 host names",
                    |text| {
                        value::list(&text.replace(char::is_whitespace, ","), alias)
                            .filter(|it| it.len() <= MAX_ALIASES)
                    },
                )
                .unwrap_or_default(),
        }
    }
}

fn redirect(
    reader: &mut Reader<'_>,
    name: &str,
    default: StatusCode,
) -> Option<(StatusCode, Template)> {
    let location = reader.location(name)?;
    let code = reader.word(&format!("{name}-code"), "301, 302, 303, 307 or 308");
    Some((
        code.and_then(|it| it.parse().ok()).unwrap_or(default),
        location,
    ))
}
