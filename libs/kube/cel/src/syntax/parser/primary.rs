//! The operands of operators: names, literals and parenthesized expressions.

use super::{EXPRESSION, FIELD, LITERAL, PRIMARY, Parser};
use crate::syntax::tokens::{Parsed, Tokens as T};
use crate::syntax::{Expr, Kind, lexer};
use crate::types::is_reserved;
use crate::value::Value;

const ELEMENT: T = T::of(&[EXPRESSION, T::QUESTION]);

impl Parser<'_> {
    pub(super) fn primary(&mut self) -> Parsed<Expr> {
        self.stream.choose(PRIMARY)?;
        match self.stream.peek(0).kind {
            T::LEFT_PAREN => self.parenthesized(),
            T::LEFT_BRACKET => self.list(),
            T::LEFT_BRACE => self.map(),
            T::DOT if !self.stream.at(1, T::IDENT) => Err(self.stream.no_alternative(1)),
            T::DOT | T::IDENT => self.name(),
            kind if LITERAL.has(kind) => self.literal(),
            _ => Err(self.stream.no_alternative(0)),
        }
    }

    fn parenthesized(&mut self) -> Parsed<Expr> {
        self.stream.advance();
        let inner = self.expression(T::RIGHT_PAREN)?;
        self.stream.expect(T::RIGHT_PAREN, T::RULE_END)?;
        Ok(inner)
    }

    /// A variable, a function call or a struct literal.
    fn name(&mut self) -> Parsed<Expr> {
        let start = self.stream.peek(0).start;
        let mut name = self
            .stream
            .accept(T::DOT)
            .map_or(String::new(), |_| ".".to_owned());
        let first = self.stream.advance();
        let word = self.stream.text(first);
        name.push_str(word);
        let qualifies = |pair: &usize| {
            self.stream.at(2 * pair, T::DOT) && self.stream.at(2 * pair + 1, T::IDENT)
        };
        let qualifiers = 2 * (0..).take_while(qualifies).count();
        if self.stream.at(qualifiers, T::LEFT_BRACE) {
            for _ in 0..qualifiers {
                let token = self.stream.advance();
                name.push_str(self.stream.text(token));
            }
            return self.structure(name);
        }
        if is_reserved(word) {
            self.stream
                .issues
                .report(start, format!("reserved identifier: {word}"));
        }
        if self.stream.at(0, T::LEFT_PAREN) {
            return self.call(&name, Vec::new(), T::RULE_END);
        }
        Ok(if is_reserved(word) {
            Expr::leaf(Kind::Invalid, start)
        } else {
            Expr::leaf(Kind::Ident(name), first.start)
        })
    }

    fn list(&mut self) -> Parsed<Expr> {
        let mut elements = Vec::new();
        let offset = self.entries(ELEMENT, T::RIGHT_BRACKET, &mut |parser, then| {
            let optional = parser.optional_mark(EXPRESSION)?;
            elements.push(Expr {
                optional,
                ..parser.expression(then)?
            });
            Ok(())
        })?;
        Ok(Expr::new(Kind::List, offset, elements))
    }

    fn map(&mut self) -> Parsed<Expr> {
        let mut children = Vec::new();
        let offset = self.entries(ELEMENT, T::RIGHT_BRACE, &mut |parser, then| {
            let optional = parser.optional_mark(EXPRESSION)?;
            children.push(parser.expression(T::COLON)?);
            parser.stream.expect(T::COLON, EXPRESSION)?;
            children.push(Expr {
                optional,
                ..parser.expression(then)?
            });
            Ok(())
        })?;
        Ok(Expr::new(Kind::Map, offset, children))
    }

    fn structure(&mut self, name: String) -> Parsed<Expr> {
        let (mut fields, mut values) = (Vec::new(), Vec::new());
        let offset = self.entries(FIELD | T::QUESTION, T::RIGHT_BRACE, &mut |parser, then| {
            let optional = parser.optional_mark(FIELD)?;
            let field = parser.field_name(T::COLON)?;
            fields.push((field, parser.stream.expect(T::COLON, EXPRESSION)?.start));
            values.push(Expr {
                optional,
                ..parser.expression(then)?
            });
            Ok(())
        })?;
        Ok(Expr::new(Kind::Struct { name, fields }, offset, values))
    }

    /// Bracketed entries with an optional trailing comma. Returns the offset of the opening bracket.
    fn entries(
        &mut self,
        first: T,
        close: T,
        entry: &mut dyn FnMut(&mut Self, T) -> Parsed<()>,
    ) -> Parsed<usize> {
        let open = self.stream.advance();
        let then = T::COMMA | close;
        self.stream.choose(first | then)?;
        if self.stream.at(0, first) {
            self.stream.continuations.push(then);
            let mut parsed = entry(self, T::COMMA | T::RULE_END);
            while parsed.is_ok() && self.stream.at(0, T::COMMA) && self.stream.at(1, first) {
                self.stream.advance();
                parsed = entry(self, T::COMMA | T::RULE_END);
            }
            self.leave(
                "entries",
                parsed.map(|()| Expr::leaf(Kind::Invalid, open.start)),
            )?;
        }
        self.stream.choose(then)?;
        self.stream.accept(T::COMMA);
        self.stream.expect(close, T::RULE_END)?;
        Ok(open.start)
    }

    fn optional_mark(&mut self, then: T) -> Parsed<bool> {
        self.stream.choose(then | T::QUESTION)?;
        Ok(self.stream.accept(T::QUESTION).is_some())
    }

    fn literal(&mut self) -> Parsed<Expr> {
        if self.stream.at(0, T::MINUS) && !self.stream.at(1, T::INT | T::FLOAT) {
            return Err(self.stream.no_alternative(1));
        }
        let start = self.stream.peek(0).start;
        let sign = self.stream.accept(T::MINUS).map_or("", |_| "-");
        let token = self.stream.advance();
        let kind = match constant(token.kind, sign, self.stream.text(token)) {
            Ok(value) => Kind::Literal(value),
            Err(message) => {
                self.stream.issues.report(start, message);
                Kind::Invalid
            }
        };
        Ok(Expr::leaf(kind, start))
    }
}

fn constant(kind: T, sign: &str, text: &str) -> Result<Value<'static>, &'static str> {
    let (digits, radix) = text
        .strip_prefix("0x")
        .map_or((text, 10), |digits| (digits, 16));
    match kind {
        T::INT => i64::from_str_radix(&format!("{sign}{digits}"), radix)
            .map(Value::Int)
            .or(Err("invalid int literal")),
        T::UINT => u64::from_str_radix(&digits[..digits.len() - 1], radix)
            .map(Value::Uint)
            .or(Err("invalid uint literal")),
        T::FLOAT => crate::formats::float::parse(&format!("{sign}{text}"))
            .map(Value::Double)
            .ok_or("invalid double literal"),
        T::STRING => Ok(String::from_utf8_lossy(&lexer::unquote(text, false)?)
            .into_owned()
            .into()),
        T::BYTES => Ok(Value::Bytes(lexer::unquote(text, true)?.into())),
        T::NULL => Ok(Value::Null),
        _ => Ok(Value::Bool(kind == T::TRUE)),
    }
}
