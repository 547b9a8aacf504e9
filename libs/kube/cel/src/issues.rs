//! Compile errors, rendered with their position and source line.

use std::fmt::Write;

use crate::error::CompileError;

const MAX_REPORTED: usize = 100;
const MAX_SNIPPET_BYTES: usize = 16_384;

/// The errors of one source text.
#[derive(Default)]
pub(crate) struct Issues {
    /// Byte offset and message. Errors about the whole expression have no offset.
    reported: Vec<(Option<usize>, String)>,
    truncated: usize,
}

impl Issues {
    pub(crate) fn report(&mut self, offset: impl Into<Option<usize>>, message: impl Into<String>) {
        if self.reported.len() < MAX_REPORTED {
            self.reported.push((offset.into(), message.into()));
        } else {
            self.truncated += 1;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.reported.is_empty()
    }

    /// Fails if anything was reported.
    pub(crate) fn finish(mut self, source: &str) -> Result<(), CompileError> {
        if self.reported.is_empty() {
            return Ok(());
        }
        self.reported.sort_by_key(|(offset, _)| *offset);
        let render = |(offset, message): &(Option<usize>, String)| match offset {
            Some(offset) => located(source, *offset, message),
            None => format!("ERROR: <input>:-1:0: {message}"),
        };
        let mut lines: Vec<String> = self.reported.iter().map(render).collect();
        if self.truncated > 0 {
            lines.push(format!("{} more errors were truncated", self.truncated));
        }
        Err(CompileError::Issues(lines.join("\n")))
    }
}

fn located(source: &str, offset: usize, message: &str) -> String {
    let (before, after) = source.split_at(offset);
    let line = before.matches('\n').count() + 1;
    let left = before.rsplit('\n').next().unwrap_or_default();
    let right = after.split('\n').next().unwrap_or_default();
    let column = left.chars().count() + usize::from(!source.is_empty());
    let mut text = format!("ERROR: <input>:{line}:{column}: {message}");
    if !source.is_empty() && left.len() + right.len() <= MAX_SNIPPET_BYTES {
        let snippet = format!("{left}{right}").replace('\t', " ");
        let _ = write!(text, "\n | {snippet}\n | ");
        // Full-width marks keep the caret under characters that are probably wide.
        text.extend(left.chars().map(|c| if c.is_ascii() { '.' } else { '．' }));
        let narrow = right.chars().next().is_none_or(|c| c.is_ascii());
        text.push(if narrow { '^' } else { '＾' });
    }
    text
}
