//! YAML syntax errors, with go-yaml's messages.

use crate::wire::DecodeError;

/// An error of YAML.
pub(super) fn fault(text: impl AsRef<str>) -> DecodeError {
    DecodeError::Yaml(format!("yaml: {}", text.as_ref()))
}

/// A parser error. go-yaml counts lines from 1 only in lexical errors, and never names line 0.
pub(super) fn parsing(error: &sys::yaml::Error) -> DecodeError {
    let line = match error.line {
        0 => error.context_line,
        line => line + u64::from(error.is_lexical),
    };
    // go-yaml keeps a typo that libyaml has corrected.
    let problem = error.problem.replace("hexadecimal", "hexdecimal");
    match line {
        0 => fault(problem),
        line => fault(format!("line {line}: {problem}")),
    }
}
