//! The condition of an `if`. It takes only variables that have the same value as in nginx, since guards depend on it.

use http::request::Parts;

use super::rules::Expression;
use crate::template::Template;

/// A comparison of one variable with a text or an expression.
#[derive(Debug)]
pub struct Condition {
    subject: Subject,
    test: Test,
    is_negated: bool,
}

#[derive(Debug)]
enum Subject {
    /// `$uri`, which a template would not decode.
    Path,
    Variable(Template),
}

#[derive(Debug)]
enum Test {
    Equals(String),
    Matches(Expression),
}

impl Condition {
    /// `arguments` are the words between `if` and `{`.
    pub(super) fn parse(
        arguments: &[&str],
        compile: impl FnOnce(&str) -> Option<Expression>,
    ) -> Option<Self> {
        let (variable, rest) = match arguments {
            ["(", variable, rest @ ..] => (*variable, rest),
            [first, rest @ ..] => (first.strip_prefix('(')?, rest),
            [] => return None,
        };
        let (operator, operand) = match *rest {
            [operator, operand, ")"] => (operator, operand),
            [operator, last] if last != ")" => (operator, last.strip_suffix(')')?),
            _ => return None,
        };
        let subject = match variable {
            "$uri" => Subject::Path,
            "$args" | "$host" | "$http_user_agent" | "$query_string" | "$request_method"
            | "$request_uri" | "$scheme" => Subject::Variable(Template::parse(variable)?),
            _ => return None,
        };
        let test = match operator {
            "=" | "!=" if !operand.contains('$') => Test::Equals(operand.to_owned()),
            "~" | "!~" => Test::Matches(compile(operand)?),
            "~*" | "!~*" => Test::Matches(compile(&format!("(?i){operand}"))?),
            _ => return None,
        };
        Some(Self {
            subject,
            test,
            is_negated: operator.starts_with('!'),
        })
    }

    /// Whether it holds for a request with this decoded path.
    #[must_use]
    pub fn holds(&self, request: &Parts, path: &[u8]) -> bool {
        let value = match &self.subject {
            Subject::Path => path,
            Subject::Variable(variable) => &variable.text(request),
        };
        let is_match = match &self.test {
            Test::Equals(text) => text.as_bytes() == value,
            Test::Matches(expression) => expression.captures(value).is_some(),
        };
        is_match != self.is_negated
    }
}
