//! A YAML or TOML document as a tree in which every value has its line. Scalars keep their text, so that a label's
//! `1.10` does not become `1.1`.

use std::fmt::Display;
use std::str::FromStr;

use super::problem::{Problem, Result};

/// How alike an unknown field and a known one must be for the latter to be suggested, from 0 to 1.
const LIKENESS_MIN: f64 = 0.6;

#[derive(Clone, Debug)]
pub(crate) struct Item {
    /// Its key, or that of the list which it is in.
    pub(crate) key: String,
    pub(crate) line: usize,
    pub(crate) content: Content,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    Null,
    Text(String),
    /// A literal block scalar, whose lines are lines of the file.
    Block {
        text: String,
        first_line: usize,
    },
    List(Vec<Item>),
    Map(Vec<Item>),
}

impl Item {
    pub(crate) fn new(key: &str, line: usize, content: Content) -> Self {
        Self {
            key: key.to_owned(),
            line,
            content,
        }
    }

    pub(crate) fn mistake(&self, cause: impl Display) -> Problem {
        if self.key.is_empty() {
            return Problem::new(self.line, cause);
        }
        Problem::new(self.line, format_args!("{}: {cause}", self.key))
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.content, Content::Null)
    }

    /// Compares all but the lines.
    pub(crate) fn has_same_value(&self, other: &Self) -> bool {
        let mut pairs = self.children().iter().zip(other.children());
        self.key == other.key
            && self.text().ok() == other.text().ok()
            && self.children().len() == other.children().len()
            && pairs.all(|(own, other)| own.has_same_value(other))
    }

    /// The items of a list or the entries of a mapping. A scalar has none.
    pub(crate) fn children(&self) -> &[Self] {
        match &self.content {
            Content::List(children) | Content::Map(children) => children,
            _ => &[],
        }
    }

    pub(crate) fn list(&self) -> Result<&[Self]> {
        match self.content {
            Content::List(_) | Content::Null => Ok(self.children()),
            _ => Err(self.mistake("expected a list, whose items begin with `- `")),
        }
    }

    pub(crate) fn entries(&self) -> Result<&[Self]> {
        match self.content {
            Content::Map(_) | Content::Null => Ok(self.children()),
            _ => Err(self.mistake("expected fields, each as `name: value`")),
        }
    }

    /// Checks that this is a mapping with only the `known` keys, which are separated by spaces.
    pub(crate) fn check_fields(&self, known: &str) -> Result<()> {
        let mut entries = self.entries()?.iter();
        let Some(unknown) = entries.find(|it| !is_among(&it.key, known)) else {
            return Ok(());
        };
        let key = &unknown.key;
        let likeness = |name: &&str| {
            strsim::normalized_damerau_levenshtein(&key.to_lowercase(), &name.to_lowercase())
        };
        let similar = known.split(' ').filter(|it| likeness(it) >= LIKENESS_MIN);
        let hint = match similar.max_by(|one, other| likeness(one).total_cmp(&likeness(other))) {
            Some(nearest) => format!("did you mean {nearest:?}?"),
            None => format!("the fields here are {}", known.replace(' ', ", ")),
        };
        Err(Problem::new(
            unknown.line,
            format!("unknown field {key:?}: {hint}"),
        ))
    }

    /// A field, unless it is missing, null or an empty string.
    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        let field = self.entries().ok()?.iter().find(|it| it.key == key);
        field.filter(|it| it.text() != Ok(""))
    }

    pub(crate) fn require(&self, key: &str) -> Result<&Self> {
        self.entries()?;
        self.get(key)
            .ok_or_else(|| self.mistake(format_args!("the field {key} is missing")))
    }

    /// The value of an optional field.
    pub(crate) fn read<T>(
        &self,
        key: &str,
        read: impl Fn(&Self) -> Result<T>,
    ) -> Result<Option<T>> {
        self.get(key).map(read).transpose()
    }

    /// The items of an optional field.
    pub(crate) fn list_at(&self, key: &str) -> Result<&[Self]> {
        self.get(key).map_or(Ok(&[]), Self::list)
    }

    /// The entries of an optional field.
    pub(crate) fn entries_at(&self, key: &str) -> Result<&[Self]> {
        self.get(key).map_or(Ok(&[]), Self::entries)
    }

    /// Whether an optional field is true.
    pub(crate) fn is_on(&self, key: &str) -> Result<bool> {
        self.get(key).map_or(Ok(false), Self::boolean)
    }

    pub(crate) fn text(&self) -> Result<&str> {
        match &self.content {
            Content::Null => Ok(""),
            Content::Text(text) | Content::Block { text, .. } => Ok(text.trim_end_matches('\n')),
            _ => Err(self.mistake("expected a single value")),
        }
    }

    /// The line of the file that has a line of this text, which is counted from 0.
    pub(crate) fn line_within(&self, index: usize) -> usize {
        match self.content {
            Content::Block { first_line, .. } => first_line + index,
            _ => self.line,
        }
    }

    pub(crate) fn parse<T: FromStr<Err: Display>>(&self) -> Result<T> {
        self.parse_with(str::parse)
    }

    pub(crate) fn parse_with<T, E: Display>(
        &self,
        parse: impl Fn(&str) -> std::result::Result<T, E>,
    ) -> Result<T> {
        let text = self.text()?;
        parse(text).map_err(|error| self.mistake(format_args!("invalid value {text:?}: {error}")))
    }

    pub(crate) fn boolean(&self) -> Result<bool> {
        self.parse_with(|text| match text.to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err("expected true or false"),
        })
    }

    /// The one of the `choices` that this is, in any case. They are separated by spaces.
    pub(crate) fn one_of(&self, choices: &'static str) -> Result<&'static str> {
        self.parse_with(|text| {
            let found = choices.split(' ').find(|it| it.eq_ignore_ascii_case(text));
            found.ok_or_else(|| format!("expected {}", choices.replace(' ', " or ")))
        })
    }
}

/// Whether a word is in a list that is separated by spaces.
pub(crate) fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|it| it == word)
}
