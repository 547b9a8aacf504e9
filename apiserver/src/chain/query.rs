//! Parsing of a request's URL query parameters.

use std::borrow::Cow;
use std::sync::OnceLock;

use crate::fault::Status;

/// The parameters of a query, in their order.
#[derive(Clone, Debug, Default)]
pub struct Query {
    pairs: Vec<(String, String)>,
    /// Set if the request is a dry run, by its query or by the options in its body. Never unset.
    dry_run: OnceLock<()>,
}

impl Query {
    /// Parses a query string.
    #[must_use]
    pub fn read(text: &str) -> Self {
        let pairs = form_urlencoded::parse(text.as_bytes());
        let owned = |text: Cow<'_, str>| text.into_owned();
        let query = Self {
            pairs: pairs
                .map(|(key, value)| (owned(key), owned(value)))
                .collect(),
            dry_run: OnceLock::new(),
        };
        // Any value counts, so that an invalid one cannot cause a write.
        if query.get("dryRun").is_some() {
            query.set_dry_run();
        }
        query
    }

    /// Whether the request is a dry run.
    pub(crate) fn is_dry_run(&self) -> bool {
        self.dry_run.get().is_some()
    }

    /// Makes the rest of the request a dry run, including the calls that the server makes on its behalf.
    pub(crate) fn set_dry_run(&self) {
        self.dry_run.get_or_init(|| ());
    }

    /// The first value of a parameter.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        let mut found = self.pairs.iter().filter(|(key, _)| key == name);
        found.next().map(|(_, value)| value.as_str())
    }

    /// The first value of a parameter; empty if it is missing.
    #[must_use]
    pub fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    /// All values of a parameter.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let found = self.pairs.iter().filter(move |(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Parses a boolean parameter. As in Kubernetes, any value but `false` and `0` is true, even an empty one.
    #[must_use]
    pub fn flag(&self, name: &str) -> bool {
        match self.get(name) {
            None => false,
            Some(value) => !matches!(value.to_ascii_lowercase().as_str(), "false" | "0"),
        }
    }

    /// Parses a parameter as an integer, if it is present.
    ///
    /// # Errors
    /// The value is not an integer. The message matches Go's.
    pub fn number(&self, name: &str) -> Result<Option<i64>, Status> {
        let parse = |text: &str| gocompat::strconv::parse_int(text.as_bytes(), 10);
        let number = self.get(name).map(parse).transpose();
        number.map_err(|error| Status::bad_request(error.to_string()))
    }
}
