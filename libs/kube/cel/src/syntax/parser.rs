//! A recursive-descent parser: operators, selections and calls.

mod primary;

use super::macros::Macros;
use super::tokens::{Failure, Parsed, Stream, Tokens as T};
use super::{Expr, Kind, lexer};
use crate::error::CompileError;

const MAX_CODE_POINTS: usize = 100_000;
const MAX_NESTING: usize = 250;
/// Bounds the recursion of every later pass. `MAX_NESTING` does not, because it ignores macros and some operators.
const MAX_HEIGHT: usize = 600;

const LITERAL: T = T::of(&[
    T::MINUS,
    T::TRUE,
    T::FALSE,
    T::NULL,
    T::FLOAT,
    T::INT,
    T::UINT,
    T::STRING,
    T::BYTES,
]);
const PRIMARY: T = T::of(&[
    LITERAL,
    T::LEFT_BRACKET,
    T::LEFT_BRACE,
    T::LEFT_PAREN,
    T::DOT,
    T::IDENT,
]);
const EXPRESSION: T = T::of(&[PRIMARY, T::NOT]);
const FIELD: T = T::of(&[T::IDENT, T::QUOTED_IDENT]);
const SUFFIX: T = T::of(&[T::DOT, T::LEFT_BRACKET]);
/// The binary operators, from the loosest to the tightest.
const LEVELS: [T; 3] = [
    T::of(&[
        T::EQUAL,
        T::NOT_EQUAL,
        T::IN,
        T::LESS,
        T::LESS_EQUAL,
        T::GREATER_EQUAL,
        T::GREATER,
    ]),
    T::of(&[T::PLUS, T::MINUS]),
    T::of(&[T::STAR, T::SLASH, T::PERCENT]),
];
const AFTER_OPERAND: T = T::of(&[T::of(&LEVELS), T::AND, T::OR, T::RULE_END]);
const AFTER_SUFFIX: T = T::of(&[SUFFIX, T::RULE_END]);

/// Parses an expression and expands its macros.
pub(crate) fn parse(source: &str, bind_macro: bool) -> Result<Expr, CompileError> {
    let mut parser = Parser {
        stream: Stream::new(source, Vec::new()),
        depths: [0; 3],
        macros: Macros::new(bind_macro),
        salvaged: None,
    };
    let parsed = parser.source(source);
    parser.stream.issues.finish(source)?;
    Ok(parsed.unwrap_or_else(|_| Expr::leaf(Kind::Invalid, 0)))
}

struct Parser<'s> {
    stream: Stream<'s>,
    /// Indexed by [`Rule`].
    depths: [usize; 3],
    macros: Macros,
    /// What a failing rule had parsed. It stands for the rule in the errors of enclosing macros.
    salvaged: Option<Expr>,
}

/// The rules whose recursion is limited, each on its own.
#[derive(Clone, Copy)]
enum Rule {
    Expression,
    Relation,
    Arithmetic,
}

impl<'s> Parser<'s> {
    fn source(&mut self, source: &'s str) -> Parsed<Expr> {
        let size = source.chars().count();
        if size > MAX_CODE_POINTS {
            let message = format!(
                "expression code point size exceeds limit: size: {size}, limit {MAX_CODE_POINTS}"
            );
            return Err(self.stream.abort(message));
        }
        let (tokens, unrecognized) = lexer::tokenize(source);
        self.stream = Stream::new(source, tokens);
        for range in &unrecognized {
            self.stream.syntax_error(
                range.start,
                &format!("token recognition error at: '{}'", &source[range.clone()]),
            )?;
        }
        self.stream.unrecognized = unrecognized;
        let expr = self.expression(T::END)?;
        if let Err(Failure::Rule) = self.stream.expect(T::END, T::END) {
            self.stream.recover("start")?;
        }
        Ok(expr)
    }

    /// Parses an expression, after which the caller continues with one of `then`.
    fn expression(&mut self, then: T) -> Parsed<Expr> {
        self.enter(Rule::Expression)?;
        self.stream.continuations.push(then);
        let parsed = self.conditional();
        self.depths[Rule::Expression as usize] -= 1;
        self.leave("expression", parsed)
    }

    fn conditional(&mut self) -> Parsed<Expr> {
        let condition = self.logical(T::QUESTION | T::RULE_END)?;
        let Some(question) = self.stream.accept(T::QUESTION) else {
            return Ok(condition);
        };
        let mut operands = vec![condition];
        operands.push(self.logical(T::COLON)?);
        self.stream.expect(T::COLON, EXPRESSION)?;
        operands.push(self.expression(T::RULE_END)?);
        self.nested(Expr::call("_?_:_", false, question.start, operands))
    }

    /// Operands joined by `&&` and `||`.
    fn logical(&mut self, then: T) -> Parsed<Expr> {
        self.stream.continuations.push(then);
        let (mut any, mut all) = (Chain::default(), Chain::default());
        loop {
            all.operands.push(self.binary(0)?);
            if let Some(and) = self.stream.accept(T::AND) {
                all.offsets.push(and.start);
                continue;
            }
            any.operands.push(std::mem::take(&mut all).balance("_&&_"));
            match self.stream.accept(T::OR) {
                Some(or) => any.offsets.push(or.start),
                None => break,
            }
        }
        self.stream.continuations.pop();
        self.limited(any.balance("_||_"))
    }

    /// Operands joined by the operators of this level and tighter ones.
    fn binary(&mut self, level: usize) -> Parsed<Expr> {
        let outer = self.depths;
        if level <= 1 {
            self.enter(Rule::Relation)?;
        }
        if level != 1 {
            self.enter(Rule::Arithmetic)?;
        }
        self.stream.continuations.push(AFTER_OPERAND);
        let parsed = self.unary();
        let mut left = self.leave("unary", parsed)?;
        while let Some(found) =
            (level..LEVELS.len()).find(|level| self.stream.at(0, LEVELS[*level]))
        {
            left = self.infix(left, found)?;
        }
        self.depths = outer;
        Ok(left)
    }

    fn infix(&mut self, left: Expr, level: usize) -> Parsed<Expr> {
        let operator = self.stream.advance();
        let name = match self.stream.text(operator) {
            "in" => "@in".to_owned(),
            symbol => format!("_{symbol}_"),
        };
        let right = self.binary(level + 1)?;
        self.nested(Expr::call(&name, false, operator.start, vec![left, right]))
    }

    fn unary(&mut self) -> Parsed<Expr> {
        self.stream.choose(EXPRESSION)?;
        let first = self.stream.peek(0);
        let count = self.prefix_operators()?;
        self.stream.continuations.push(T::RULE_END);
        let parsed = self.member();
        let operand = self.leave("member", parsed)?;
        let name = if first.kind == T::NOT { "!_" } else { "-_" };
        Ok(if count.is_multiple_of(2) {
            operand
        } else {
            Expr::call(name, false, first.start, vec![operand])
        })
    }

    /// Consumes a run of `!` or of `-`. A single `-` before a number is left to the literal.
    fn prefix_operators(&mut self) -> Parsed<usize> {
        let stream = &mut self.stream;
        let mut count = 0;
        if !stream.at(0, EXPRESSION) {
            return Err(stream.no_alternative(0));
        }
        if stream.at(0, T::NOT) {
            while stream.accept(T::NOT).is_some() {
                count += 1;
                stream.choose_again(EXPRESSION)?;
            }
        } else if !stream.at(1, T::INT | T::FLOAT) {
            while stream.at(0, T::MINUS) {
                if !stream.at(1, PRIMARY) {
                    return Err(stream.no_alternative(1));
                }
                stream.advance();
                count += 1;
            }
        }
        Ok(count)
    }

    fn member(&mut self) -> Parsed<Expr> {
        self.stream.continuations.push(AFTER_SUFFIX);
        let parsed = self.primary();
        let mut operand = self.leave("primary", parsed)?;
        while self.stream.at(0, SUFFIX) {
            let parsed = match self.stream.peek(0).kind {
                T::LEFT_BRACKET => self.index(operand),
                _ if self.stream.at(1, T::IDENT) && self.stream.at(2, T::LEFT_PAREN) => {
                    self.method(operand)
                }
                _ => self.select(operand),
            };
            operand = self.nested(parsed?)?;
        }
        Ok(operand)
    }

    fn index(&mut self, operand: Expr) -> Parsed<Expr> {
        let bracket = self.stream.advance();
        self.stream.choose(EXPRESSION | T::QUESTION)?;
        let name = if self.stream.accept(T::QUESTION).is_some() {
            "_[?_]"
        } else {
            "_[_]"
        };
        let index = self.expression(T::RIGHT_BRACKET)?;
        self.stream.expect(T::RIGHT_BRACKET, AFTER_SUFFIX)?;
        Ok(Expr::call(name, false, bracket.start, vec![operand, index]))
    }

    fn method(&mut self, receiver: Expr) -> Parsed<Expr> {
        self.stream.advance();
        let name = self.stream.advance();
        self.call(self.stream.text(name), vec![receiver], AFTER_SUFFIX)
    }

    fn select(&mut self, operand: Expr) -> Parsed<Expr> {
        if !self.stream.at(1, FIELD | T::QUESTION) {
            self.salvaged = Some(operand);
            return Err(self.stream.no_alternative(1));
        }
        let dot = self.stream.advance();
        let optional = self.stream.accept(T::QUESTION).is_some();
        let field = self.field_name(AFTER_SUFFIX)?;
        Ok(if optional {
            let field = Expr::leaf(Kind::Literal(field.into()), dot.start);
            Expr::call("_?._", false, dot.start, vec![operand, field])
        } else {
            Expr::new(Kind::Select(field), dot.start, vec![operand])
        })
    }

    fn field_name(&mut self, then: T) -> Parsed<String> {
        self.stream.continuations.push(then);
        let name = self
            .stream
            .choose(FIELD)
            .and_then(|()| match self.stream.accept(FIELD) {
                Some(token) => Ok(self.stream.text(token).trim_matches('`').to_owned()),
                None => Err(self.stream.no_alternative(0)),
            });
        if let Err(Failure::Rule) = name {
            self.stream.recover("field")?;
        }
        self.stream.continuations.pop();
        Ok(name.unwrap_or_default())
    }

    /// The parenthesized arguments of a call. `operands` holds the receiver, if there is one.
    fn call(&mut self, name: &str, mut operands: Vec<Expr>, then: T) -> Parsed<Expr> {
        let has_receiver = !operands.is_empty();
        let parenthesis = self.stream.advance();
        self.stream.choose(EXPRESSION | T::RIGHT_PAREN)?;
        let mut more = self.stream.at(0, EXPRESSION);
        while more {
            operands.push(self.expression(T::COMMA | T::RIGHT_PAREN)?);
            more = self.stream.accept(T::COMMA).is_some();
        }
        let closed = self.stream.expect(T::RIGHT_PAREN, then);
        let call = self.expand(Expr::call(name, has_receiver, parenthesis.start, operands))?;
        if let Err(failure) = closed {
            self.salvaged = Some(call);
            return Err(failure);
        }
        Ok(call)
    }

    fn expand(&mut self, call: Expr) -> Parsed<Expr> {
        let offset = call.offset;
        match self.macros.expand(call) {
            Ok(expr) => Ok(expr),
            Err((None, message)) => Err(self.stream.abort(message)),
            Err((at, message)) => {
                self.stream.issues.report(at, message);
                Ok(Expr::leaf(Kind::Invalid, offset))
            }
        }
    }

    fn enter(&mut self, rule: Rule) -> Parsed<()> {
        self.depths[rule as usize] += 1;
        if self.depths[rule as usize] > MAX_NESTING {
            return Err(self.stream.abort(format!(
                "expression recursion limit exceeded: {MAX_NESTING}"
            )));
        }
        Ok(())
    }

    /// Ends a rule whose continuation was pushed, and recovers from its syntax error.
    fn leave(&mut self, rule: &'static str, parsed: Parsed<Expr>) -> Parsed<Expr> {
        let parsed = match parsed {
            Err(Failure::Rule) => {
                let invalid = Expr::leaf(Kind::Invalid, self.stream.peek(0).start);
                let expr = self.salvaged.take().unwrap_or(invalid);
                self.stream.recover(rule).map(|()| expr)
            }
            other => other,
        };
        self.stream.continuations.pop();
        parsed
    }

    /// Counts the expression as one level of nesting.
    fn nested(&mut self, mut expr: Expr) -> Parsed<Expr> {
        expr.nesting += 1;
        self.limited(expr)
    }

    fn limited(&mut self, expr: Expr) -> Parsed<Expr> {
        if expr.nesting > MAX_NESTING || expr.height > MAX_HEIGHT {
            return Err(self.stream.abort("max recursion depth exceeded".to_owned()));
        }
        Ok(expr)
    }
}

/// One or more operands, and the offsets of the operators between them.
#[derive(Default)]
struct Chain {
    operands: Vec<Expr>,
    offsets: Vec<usize>,
}

impl Chain {
    /// Joins the operands into a tree of logarithmic height.
    fn balance(mut self, operator: &str) -> Expr {
        if self.offsets.is_empty() {
            return self.operands.swap_remove(0);
        }
        let middle = self.offsets.len() / 2;
        let right = Self {
            operands: self.operands.split_off(middle + 1),
            offsets: self.offsets.split_off(middle + 1),
        };
        let offset = self.offsets.swap_remove(middle);
        Expr::call(
            operator,
            false,
            offset,
            vec![self.balance(operator), right.balance(operator)],
        )
    }
}
