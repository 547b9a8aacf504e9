//! The token stream, with the error messages and the recovery of ANTLR, which generates cel-go's parser.
//!
//! On an unexpected token the stream first tries to drop it or to assume the missing one. If neither fits, the
//! current grammar rule fails, and tokens are skipped up to one that an enclosing rule can continue with. Further
//! errors are not reported until a token has matched again.

use std::fmt;
use std::ops::{BitOr, Range};

use crate::issues::Issues;

const MAX_ERRORS: usize = 100;
const MAX_RECOVERIES: usize = 30;
const MAX_SKIPPED: usize = 256;

/// A set of token kinds. The bits are in the order in which messages list the kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tokens(u64);

macro_rules! kinds {
    ($($name:ident)*) => {
        #[allow(non_camel_case_types, clippy::upper_case_acronyms)]
        enum Bit { $($name),* }
        impl Tokens { $(pub(super) const $name: Self = Self(1 << Bit::$name as u32);)* }
    };
}

kinds! {
    END EQUAL NOT_EQUAL IN LESS LESS_EQUAL GREATER_EQUAL GREATER AND OR LEFT_BRACKET RIGHT_BRACKET LEFT_BRACE
    RIGHT_BRACE LEFT_PAREN RIGHT_PAREN DOT COMMA MINUS NOT QUESTION COLON PLUS STAR SLASH PERCENT TRUE FALSE NULL
    FLOAT INT UINT STRING BYTES IDENT QUOTED_IDENT RULE_END
}

pub(super) const SPELLINGS: [(Tokens, &str); 28] = [
    (Tokens::EQUAL, "=="),
    (Tokens::NOT_EQUAL, "!="),
    (Tokens::IN, "in"),
    (Tokens::LESS, "<"),
    (Tokens::LESS_EQUAL, "<="),
    (Tokens::GREATER_EQUAL, ">="),
    (Tokens::GREATER, ">"),
    (Tokens::AND, "&&"),
    (Tokens::OR, "||"),
    (Tokens::LEFT_BRACKET, "["),
    (Tokens::RIGHT_BRACKET, "]"),
    (Tokens::LEFT_BRACE, "{"),
    (Tokens::RIGHT_BRACE, "}"),
    (Tokens::LEFT_PAREN, "("),
    (Tokens::RIGHT_PAREN, ")"),
    (Tokens::DOT, "."),
    (Tokens::COMMA, ","),
    (Tokens::MINUS, "-"),
    (Tokens::NOT, "!"),
    (Tokens::QUESTION, "?"),
    (Tokens::COLON, ":"),
    (Tokens::PLUS, "+"),
    (Tokens::STAR, "*"),
    (Tokens::SLASH, "/"),
    (Tokens::PERCENT, "%"),
    (Tokens::TRUE, "true"),
    (Tokens::FALSE, "false"),
    (Tokens::NULL, "null"),
];

const CLASSES: [(Tokens, &str); 7] = [
    (Tokens::FLOAT, "NUM_FLOAT"),
    (Tokens::INT, "NUM_INT"),
    (Tokens::UINT, "NUM_UINT"),
    (Tokens::STRING, "STRING"),
    (Tokens::BYTES, "BYTES"),
    (Tokens::IDENT, "IDENTIFIER"),
    (Tokens::QUOTED_IDENT, "ESC_IDENTIFIER"),
];

impl Tokens {
    pub(super) const fn of(kinds: &[Self]) -> Self {
        match kinds {
            [] => Self(0),
            [first, rest @ ..] => Self(first.0 | Self::of(rest).0),
        }
    }

    pub(super) fn has(self, kind: Self) -> bool {
        self.0 & kind.0 != 0
    }
}

impl BitOr for Tokens {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl fmt::Display for Tokens {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = self.has(Self::END).then(|| "<EOF>".to_owned());
        let spelled = SPELLINGS
            .iter()
            .filter(|(kind, _)| self.has(*kind))
            .map(|(_, text)| format!("'{text}'"));
        let classes = CLASSES
            .iter()
            .filter(|(kind, _)| self.has(*kind))
            .map(|(_, name)| (*name).to_owned());
        match &end
            .into_iter()
            .chain(spelled)
            .chain(classes)
            .collect::<Vec<_>>()[..]
        {
            [only] => out.write_str(only),
            names => write!(out, "{{{}}}", names.join(", ")),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token {
    pub(super) kind: Tokens,
    pub(super) start: usize,
    pub(super) end: usize,
}

/// Why a grammar rule ended early. The error is reported already.
#[derive(Clone, Copy, Debug)]
pub(super) enum Failure {
    /// A syntax error from which the enclosing rule can recover.
    Rule,
    /// A limit is exceeded.
    Abort,
}

pub(super) type Parsed<T> = Result<T, Failure>;

pub(super) struct Stream<'s> {
    source: &'s str,
    tokens: Vec<Token>,
    /// The text between tokens that is neither blank nor a comment.
    pub(super) unrecognized: Vec<Range<usize>>,
    next: usize,
    pub(super) issues: Issues,
    /// For each enclosing rule, what it can continue with; `RULE_END` if it can also end.
    pub(super) continuations: Vec<Tokens>,
    recovering: bool,
    /// The position and the rules of the failures since the last match.
    failed: (usize, Vec<&'static str>),
    errors: usize,
    recoveries: usize,
}

impl<'s> Stream<'s> {
    pub(super) fn new(source: &'s str, tokens: Vec<Token>) -> Self {
        Self {
            source,
            tokens,
            unrecognized: Vec::new(),
            next: 0,
            issues: Issues::default(),
            continuations: Vec::new(),
            recovering: false,
            failed: (0, Vec::new()),
            errors: 0,
            recoveries: 0,
        }
    }

    pub(super) fn peek(&self, ahead: usize) -> Token {
        self.tokens[(self.next + ahead).min(self.tokens.len() - 1)]
    }

    pub(super) fn at(&self, ahead: usize, kinds: Tokens) -> bool {
        kinds.has(self.peek(ahead).kind)
    }

    pub(super) fn text(&self, token: Token) -> &'s str {
        &self.source[token.start..token.end]
    }

    /// Consumes the next token, whatever it is.
    pub(super) fn advance(&mut self) -> Token {
        self.recovering = false;
        self.failed.1.clear();
        let token = self.peek(0);
        self.next += 1;
        token
    }

    pub(super) fn accept(&mut self, kinds: Tokens) -> Option<Token> {
        self.at(0, kinds).then(|| self.advance())
    }

    /// Consumes a token of this kind, which one of `then` follows.
    pub(super) fn expect(&mut self, kind: Tokens, then: Tokens) -> Parsed<Token> {
        if let Some(token) = self.accept(kind) {
            return Ok(token);
        }
        self.count_recovery()?;
        if self.drop_extraneous(kind)? {
            return Ok(self.advance());
        }
        let found = self.peek(0);
        if self.in_context(then).has(found.kind) {
            self.unexpected(found, &format!("missing {kind} at {}", self.display(found)))?;
            return Ok(Token {
                kind,
                end: found.start,
                ..found
            });
        }
        Err(self.mismatch(kind))
    }

    /// Checks the next token before a choice between alternatives.
    pub(super) fn choose(&mut self, kinds: Tokens) -> Parsed<()> {
        if self.recovering || self.at(0, kinds) || self.drop_extraneous(kinds)? {
            Ok(())
        } else {
            Err(self.mismatch(kinds))
        }
    }

    /// Checks the next token after a repetition, and skips what cannot follow.
    pub(super) fn choose_again(&mut self, kinds: Tokens) -> Parsed<()> {
        if !self.recovering && !self.at(0, kinds) {
            self.extraneous(kinds)?;
            self.skip_to(kinds);
        }
        Ok(())
    }

    /// Reports that no alternative fits the tokens up to the one so far ahead.
    pub(super) fn no_alternative(&mut self, ahead: usize) -> Failure {
        let (first, last) = (self.peek(0), self.peek(ahead));
        let mut text = self.source[first.start..last.end].to_owned();
        for range in self
            .unrecognized
            .iter()
            .rev()
            .filter(|range| (first.start..last.end).contains(&range.start))
        {
            text.drain(range.start - first.start..range.end - first.start);
        }
        let message = match text.as_str() {
            _ if first.kind == Tokens::END => "no viable alternative at input '<EOF>'".to_owned(),
            text if matches!(text.get(1..), Some("true" | "false" | "null")) => {
                format!("mismatched input '{}' expecting IDENTIFIER", &text[1..])
            }
            text => format!("no viable alternative at input {}", quoted(text)),
        };
        self.unexpected(last, &message)
            .err()
            .unwrap_or(Failure::Rule)
    }

    /// Skips to a token with which an enclosing rule can continue.
    pub(super) fn recover(&mut self, rule: &'static str) -> Parsed<()> {
        self.count_recovery()?;
        let start = self.next;
        // The same failure at the same place would repeat forever.
        if self.failed.0 == self.next && self.failed.1.contains(&rule) {
            self.next += 1;
        }
        self.failed.0 = self.next;
        self.failed.1.push(rule);
        self.skip_to(Tokens::END);
        if self.next - start > MAX_SKIPPED {
            return Err(self.abort(format!(
                "error recovery token lookahead limit exceeded: {MAX_SKIPPED}"
            )));
        }
        Ok(())
    }

    pub(super) fn abort(&mut self, message: String) -> Failure {
        self.issues.report(None, message);
        Failure::Abort
    }

    pub(super) fn syntax_error(&mut self, offset: usize, message: &str) -> Parsed<()> {
        self.errors += 1;
        if self.errors > MAX_ERRORS {
            self.issues.report(
                offset,
                format!("Syntax error: More than {MAX_ERRORS} syntax errors"),
            );
            return Err(Failure::Abort);
        }
        self.issues
            .report(offset, format!("Syntax error: {message}"));
        Ok(())
    }

    fn skip_to(&mut self, kinds: Tokens) {
        let stop = self
            .continuations
            .iter()
            .fold(kinds | Tokens::END, |stop, more| stop | *more);
        while !self.at(0, stop) {
            self.next += 1;
        }
    }

    /// Adds what the enclosing rules continue with, as far as they can end here.
    fn in_context(&self, kinds: Tokens) -> Tokens {
        let mut all = kinds;
        let mut innermost = kinds;
        for continuation in self.continuations.iter().rev() {
            if !innermost.has(Tokens::RULE_END) {
                break;
            }
            (all, innermost) = (all | *continuation, *continuation);
        }
        all
    }

    fn drop_extraneous(&mut self, kinds: Tokens) -> Parsed<bool> {
        let fits = self.at(1, kinds);
        if fits {
            self.extraneous(kinds)?;
            self.advance();
        }
        Ok(fits)
    }

    fn extraneous(&mut self, kinds: Tokens) -> Parsed<()> {
        let found = self.peek(0);
        self.unexpected(
            found,
            &format!("extraneous input {} expecting {kinds}", self.display(found)),
        )
    }

    fn mismatch(&mut self, kinds: Tokens) -> Failure {
        let found = self.peek(0);
        let message = format!("mismatched input {} expecting {kinds}", self.display(found));
        self.unexpected(found, &message)
            .err()
            .unwrap_or(Failure::Rule)
    }

    fn unexpected(&mut self, token: Token, message: &str) -> Parsed<()> {
        if std::mem::replace(&mut self.recovering, true) {
            Ok(())
        } else {
            self.syntax_error(token.start, message)
        }
    }

    fn count_recovery(&mut self) -> Parsed<()> {
        self.recoveries += 1;
        if self.recoveries > MAX_RECOVERIES {
            self.syntax_error(
                self.peek(0).start,
                &format!("error recovery attempt limit exceeded: {MAX_RECOVERIES}"),
            )?;
            return Err(Failure::Abort);
        }
        Ok(())
    }

    fn display(&self, token: Token) -> String {
        quoted(if token.kind == Tokens::END {
            "<EOF>"
        } else {
            self.text(token)
        })
    }
}

fn quoted(text: &str) -> String {
    format!(
        "'{}'",
        text.replace('\t', "\\t")
            .replace('\n', "\\n")
            .replace('\r', "\\r")
    )
}
