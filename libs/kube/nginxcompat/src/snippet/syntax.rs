//! nginx's configuration syntax: words, quotes, comments and blocks.
//!
//! A guard depends on where nginx ends a word, which is why this does not use a general parser from a crate.

use std::iter::Peekable;
use std::str::Chars;

const MAX_BYTES: usize = 64 << 10;

pub(super) struct Statement {
    pub(super) name: String,
    pub(super) arguments: Vec<String>,
    /// It ends with `{`, and the statements of its block follow.
    pub(super) opens_block: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("it is longer than {} KiB", MAX_BYTES >> 10)]
    TooLong,
    #[error("it has an unexpected {0:?}")]
    Unexpected(char),
    #[error("it lacks a closing {0:?}")]
    Missing(char),
}

/// Reads one statement at a time, so that an unsupported block is reported before its foreign syntax is.
pub(super) struct Statements<'a> {
    rest: Peekable<Chars<'a>>,
    depth: usize,
}

impl<'a> Statements<'a> {
    pub(super) fn new(text: &'a str) -> Result<Self, Error> {
        if text.len() > MAX_BYTES {
            return Err(Error::TooLong);
        }
        Ok(Self {
            rest: text.chars().peekable(),
            depth: 0,
        })
    }

    /// Returns `None` at the end of the current block or of the text.
    pub(super) fn read(&mut self) -> Result<Option<Statement>, Error> {
        let mut words = Vec::new();
        loop {
            match self.rest.next() {
                Some(space) if is_space(space) => {}
                Some('#') => while self.rest.next_if(|it| *it != '\n').is_some() {},
                Some(end @ (';' | '{')) if !words.is_empty() => {
                    let opens_block = end == '{';
                    self.depth += usize::from(opens_block);
                    return Ok(Some(Statement {
                        name: words.remove(0),
                        arguments: words,
                        opens_block,
                    }));
                }
                Some('}') | None if !words.is_empty() => return Err(Error::Missing(';')),
                Some('}') if self.depth > 0 => {
                    self.depth -= 1;
                    return Ok(None);
                }
                Some(stray @ (';' | '{' | '}')) => return Err(Error::Unexpected(stray)),
                Some(quote @ ('"' | '\'')) => words.push(self.quoted_word(quote)?),
                Some(first) => words.push(self.bare_word(first)),
                None if self.depth > 0 => return Err(Error::Missing('}')),
                None => return Ok(None),
            }
        }
    }

    fn quoted_word(&mut self, quote: char) -> Result<String, Error> {
        let mut word = String::new();
        while let Some(character) = self.rest.next_if(|it| *it != quote) {
            self.push(&mut word, character);
        }
        self.rest.next().ok_or(Error::Missing(quote))?;
        match self.rest.peek() {
            Some(&next) if !ends_word(next) && next != ')' => Err(Error::Unexpected(next)),
            _ => Ok(word),
        }
    }

    fn bare_word(&mut self, first: char) -> String {
        let mut word = String::new();
        let mut next = Some(first);
        while let Some(character) = next {
            self.push(&mut word, character);
            let continues = |it: &char| !ends_word(*it) || (character == '$' && *it == '{');
            next = self.rest.next_if(continues);
        }
        word
    }

    /// Appends a character, or the escape sequence that it begins. An unknown one is kept for regular expressions.
    fn push(&mut self, word: &mut String, character: char) {
        match self.rest.next_if(|_| character == '\\') {
            None => word.push(character),
            Some('n') => word.push('\n'),
            Some('r') => word.push('\r'),
            Some('t') => word.push('\t'),
            Some(literal @ ('"' | '\'' | '\\')) => word.push(literal),
            Some(other) => word.extend(['\\', other]),
        }
    }
}

fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\r' | '\n')
}

fn ends_word(character: char) -> bool {
    is_space(character) || matches!(character, ';' | '{')
}
