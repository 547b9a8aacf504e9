//! YAML syntax errors, with go-yaml's messages.

/// Why a document cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(pub(crate) String);

/// An error with go-yaml's prefix.
pub(super) fn yaml_error(text: impl AsRef<str>) -> Error {
    Error(format!("yaml: {}", text.as_ref()))
}

/// A parser error. go-yaml counts lines from 1 only in lexical errors, and never names line 0.
pub(super) fn syntax_error(error: &sys::yaml::Error) -> Error {
    let line = match error.line {
        0 => error.context_line,
        line => line + u64::from(error.is_lexical),
    };
    // go-yaml keeps a typo that libyaml has corrected.
    let problem = error.problem.replace("hexadecimal", "hexdecimal");
    match line {
        0 => yaml_error(problem),
        line => yaml_error(format!("line {line}: {problem}")),
    }
}
