//! A pod's row of a `Table`, printed when the pod is cached. Only the ages are filled in for each request.

use api::columns::{Include, Options, Printer, human_duration};
use jiff::Timestamp;
use serde_json::Value;

/// The positions of the cells that contain an age.
const RESTARTS: usize = 3;
const AGE: usize = 4;
/// Stands for an age. JSON never contains this byte.
const PLACEHOLDER: u8 = 0;

#[derive(Clone, Debug)]
pub(crate) struct PodRow {
    /// The row's JSON up to the value of `object`.
    template: Box<[u8]>,
    /// For each placeholder, the time that the age is counted from.
    times: Box<[Timestamp]>,
}

impl PodRow {
    /// Returns `None` for an unusual pod, whose row is then printed on demand.
    pub(super) fn new(pod: &Value) -> Option<Self> {
        let created = timestamp(&pod["metadata"]["creationTimestamp"])?;
        let statuses = ["initContainerStatuses", "containerStatuses"].into_iter();
        let statuses = statuses.filter_map(|name| pod["status"][name].as_array());
        let finished = |it: &Value| timestamp(&it["lastState"]["terminated"]["finishedAt"]);
        let restarted = statuses.flatten().filter_map(finished).max();
        let options = Options {
            include: Include::None,
            headers: false,
            beta: false,
            list: true,
            now: restarted.unwrap_or(created),
        };
        let row = Printer::builtin("", "Pod").single_row(pod, None, options);
        let (mut template, mut times) = (Vec::with_capacity(256), Vec::new());
        template.extend_from_slice(b"{\"cells\":");
        for (position, cell) in row["cells"].as_array()?.iter().enumerate() {
            template.push(if position == 0 { b'[' } else { b',' });
            match (position, cell.as_str()?) {
                (RESTARTS, text) if text.ends_with(" ago)") => {
                    // With any other age, the printer does not count from the latest restart.
                    let count = text
                        .strip_suffix("0s ago)")
                        .filter(|it| it.ends_with('('))?;
                    template.push(b'"');
                    template.extend_from_slice(count.as_bytes());
                    template.push(PLACEHOLDER);
                    template.extend_from_slice(b" ago)\"");
                    times.push(options.now);
                }
                (AGE, "<unknown>") => return None,
                (AGE, _) => {
                    template.extend([b'"', PLACEHOLDER, b'"']);
                    times.push(created);
                }
                _ => serde_json::to_writer(&mut template, cell).ok()?,
            }
        }
        template.push(b']');
        if let Some(conditions) = row.get("conditions") {
            template.extend(format!(",\"conditions\":{conditions}").bytes());
        }
        template.extend_from_slice(b",\"object\":");
        row["object"].is_null().then(|| Self {
            template: template.as_slice().into(),
            times: times.as_slice().into(),
        })
    }

    /// Appends the row's JSON up to the value of `object`, its last member.
    pub(crate) fn write(&self, now: Timestamp, out: &mut Vec<u8>) {
        let mut times = self.times.iter();
        for text in self.template.split(|byte| *byte == PLACEHOLDER) {
            out.extend_from_slice(text);
            if let Some(time) = times.next() {
                let age = human_duration(now.as_nanosecond() - time.as_nanosecond());
                out.extend_from_slice(age.as_bytes());
            }
        }
    }
}

fn timestamp(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}
