//! Decides whether a request can be served from a shared collection, and which objects it selects.

use std::time::Duration;

use api::selector::{self, LabelSelector};
use http::Uri;
use kube::api::ApiResource;
use percent_encoding::percent_decode_str;

use crate::informer::Key;

/// Sets the resource versions of a mirror's lists and bookmarks apart from the server's, which its objects keep.
pub(super) const CURSOR_PREFIX: &str = "shared-";
const DEFAULT_WATCH_SECONDS: u32 = 290;

/// The objects that a collection has.
pub(super) struct Scope {
    pub(super) resource: ApiResource,
    pub(super) namespace: Option<String>,
    pub(super) field: Option<String>,
}

pub(super) struct Query {
    pub(super) filter: Filter,
    pub(super) verb: Verb,
}

pub(super) enum Verb {
    List(Page),
    Watch { cursor: u64, timeout: Duration },
}

pub(super) struct Page {
    pub(super) limit: usize,
    /// `None` for the first page.
    pub(super) start: Option<Continue>,
}

/// The content of a continue token.
pub(super) struct Continue {
    /// The cursor of the first page. Later pages may be newer; a watch from here makes up the difference.
    pub(super) cursor: u64,
    pub(super) next: Key,
}

impl Continue {
    pub(super) fn token(&self) -> String {
        format!("{}/{}/{}", self.cursor, self.next.namespace, self.next.name)
    }

    fn parse(token: &str) -> Option<Self> {
        let (cursor, key) = token.split_once('/')?;
        let (namespace, name) = key.split_once('/')?;
        Some(Self {
            cursor: cursor.parse().ok()?,
            next: Key {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            },
        })
    }
}

pub(super) struct Filter {
    pub(super) namespace: Option<String>,
    pub(super) name: Option<String>,
    pub(super) spec_type: Option<String>,
    pub(super) labels: LabelSelector,
}

impl Scope {
    /// Returns `None` for a request that must go to the server.
    pub(super) fn query(&self, uri: &Uri) -> Option<Query> {
        let path = uri.path();
        let path = path.strip_prefix("/api/").or(path.strip_prefix("/apis/"))?;
        let path = path.strip_prefix(&self.resource.api_version)?;
        let namespace = match path
            .strip_suffix(&self.resource.plural)?
            .strip_suffix('/')?
        {
            "" => None,
            rest => Some(
                rest.strip_prefix("/namespaces/")
                    .filter(|it| !it.contains('/'))?
                    .to_owned(),
            ),
        };
        let parameter = |name: &str| {
            let mut pairs = uri.query()?.split('&').filter_map(|it| it.split_once('='));
            let value = pairs.find(|it| it.0 == name)?.1.replace('+', " ");
            Some(percent_decode_str(&value).decode_utf8_lossy().into_owned())
        };
        let fields = parameter("fieldSelector");
        if (self.namespace.is_some() && self.namespace != namespace)
            || (self.field.is_some() && self.field != fields)
        {
            return None;
        }
        let labels = LabelSelector::parse(&parameter("labelSelector").unwrap_or_default()).ok()?;
        let mut filter = Filter {
            namespace,
            name: None,
            spec_type: None,
            labels,
        };
        if let Some(fields) = fields.filter(|_| self.field.is_none()) {
            match selector::requirements(&fields).ok()?.as_slice() {
                [(field, true, value)] if field == "metadata.name" => {
                    filter.name = Some(value.clone())
                }
                [(field, true, value)] if field == "spec.type" => {
                    filter.spec_type = Some(value.clone())
                }
                _ => return None,
            }
        }
        if parameter("watch").as_deref() != Some("true") {
            let limit = parameter("limit")?
                .parse()
                .ok()
                .filter(|limit| *limit > 0)?;
            let start = match parameter("continue").filter(|token| !token.is_empty()) {
                Some(token) => Some(Continue::parse(&token)?),
                None => None,
            };
            let verb = Verb::List(Page { limit, start });
            return Some(Query { filter, verb });
        }
        // Cursor 0 is always expired.
        let cursor = parameter("resourceVersion")
            .and_then(|it| it.strip_prefix(CURSOR_PREFIX)?.parse().ok());
        let seconds = parameter("timeoutSeconds").and_then(|it| it.parse().ok());
        let timeout = Duration::from_secs(seconds.unwrap_or(DEFAULT_WATCH_SECONDS).into());
        Some(Query {
            filter,
            verb: Verb::Watch {
                cursor: cursor.unwrap_or(0),
                timeout,
            },
        })
    }
}
