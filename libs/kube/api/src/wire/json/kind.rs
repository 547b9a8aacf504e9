//! Extracts `apiVersion` and `kind` from a JSON document before it is decoded by its schema.

use std::borrow::Cow;

use super::scan::{Scanner, Start, SyntaxError};
use crate::wire::DecodeError;

/// The `apiVersion` and `kind` of an object; empty if absent.
///
/// As in Kubernetes, only these two names are case-insensitive, and the last duplicate wins.
///
/// # Errors
///
/// With Kubernetes' message, if the text is no JSON, no object, or if one of them is no text.
pub fn kind(bytes: &[u8]) -> Result<(String, String), DecodeError> {
    let mut finder = Finder {
        scan: Scanner::new(bytes),
        found: Default::default(),
        type_error: None,
    };
    let wrap = |text: &str| format!("couldn't get version/kind; json parse error: {text}");
    match finder.run() {
        Err(SyntaxError(text)) => Err(DecodeError::Syntax(wrap(&text))),
        Ok(()) => match finder.type_error {
            Some(text) => Err(DecodeError::Value(wrap(&text))),
            None => Ok(finder.found.into()),
        },
    }
}

/// Compares as Go's decoder does, for which the Kelvin sign and the long s are cases of `k` and `s`.
fn folds_to(key: &str, lower_case: &str) -> bool {
    let folded = key.chars().map(|letter| match letter {
        '\u{212a}' => 'k',
        '\u{17f}' => 's',
        other => other.to_ascii_lowercase(),
    });
    folded.eq(lower_case.chars())
}

struct Finder<'a> {
    scan: Scanner<'a>,
    found: [String; 2],
    type_error: Option<String>,
}

impl Finder<'_> {
    fn run(&mut self) -> Result<(), SyntaxError> {
        match self.scan.start()? {
            Start::Object => {
                let mut more = self.scan.enter()?;
                while more {
                    self.field()?;
                    more = self.scan.more(true)?;
                }
            }
            Start::Null => self.scan.skip()?,
            other => {
                let target = "value of type struct { APIVersion string \
                             \"json:\\\"apiVersion,omitempty\\\"\"; Kind string \
                             \"json:\\\"kind,omitempty\\\"\" }";
                self.type_error(other, target);
                self.scan.skip()?;
            }
        }
        self.scan.end()
    }

    fn field(&mut self) -> Result<(), SyntaxError> {
        let key = self.scan.key()?;
        let (at, target) = if folds_to(&key, "apiversion") {
            (0, "struct field .apiVersion of type string")
        } else if folds_to(&key, "kind") {
            (1, "struct field .kind of type string")
        } else {
            return self.scan.skip();
        };
        match self.scan.start()? {
            Start::Text => {
                self.found[at] = self.scan.text().map(Cow::into_owned)?;
                Ok(())
            }
            Start::Null => self.scan.skip(),
            other => {
                self.type_error(other, target);
                self.scan.skip()
            }
        }
    }

    fn type_error(&mut self, start: Start, target: &str) {
        let found = start.word();
        self.type_error
            .get_or_insert_with(|| format!("json: cannot unmarshal {found} into Go {target}"));
    }
}
