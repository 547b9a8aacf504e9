//! The request, pod or queue item that a log line belongs to.
//!
//! Each is a span with the target `subject`, whose name and message become a field at the end of the line.

use std::fmt;

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatFields, FormattedFields};
use tracing_subscriber::registry::LookupSpan;

const TARGET: &str = "subject";

/// The fields that an event gets from its spans. A name that the event or an outer span has is left out.
pub(super) fn of<S, N>(
    context: &FmtContext<'_, S, N>,
    event: &Event<'_>,
) -> Vec<(&'static str, String)>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    let mut subjects = Vec::new();
    let Some(scope) = context.event_scope() else {
        return subjects;
    };
    for span in scope.from_root() {
        let name = span.name();
        let is_own = event.metadata().fields().field(name).is_some();
        let is_repeated = subjects.iter().any(|(known, _)| *known == name);
        if span.metadata().target() != TARGET || is_own || is_repeated {
            continue;
        }
        if let Some(message) = span.extensions().get::<FormattedFields<N>>() {
            subjects.push((name, message.fields.clone()));
        }
    }
    subjects
}

/// Writes a line of text. The library's format would put spans before the target, where scripts expect none.
pub(super) fn write_text<S, N>(
    context: &FmtContext<'_, S, N>,
    mut writer: Writer<'_>,
    event: &Event<'_>,
) -> fmt::Result
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    let (metadata, mut line) = (event.metadata(), String::new());
    context.format_fields(Writer::new(&mut line), event)?;
    SystemTime.format_time(&mut writer)?;
    write!(
        writer,
        " {:>5} {}: {}",
        metadata.level(),
        metadata.target(),
        crate::text::escaped(&crate::text::shortened(line))
    )?;
    for (name, value) in of(context, event) {
        write!(writer, " {name}={value:?}")?;
    }
    writeln!(writer)
}
