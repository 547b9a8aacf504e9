//! The ID maps of the user namespace: the user becomes root, and the user's subordinate IDs become 1 and up.

#[cfg(test)]
mod tests;

use std::fs;
use std::process::Command;

use anyhow::{Context, ensure};
use rustix::process::{Pid, getgid, getuid};

/// Images use IDs up to 65,534, and the process 1 of a shared PID namespace is 65,535.
const MIN_IDS: u32 = 65_535;

/// Consecutive IDs of the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Range {
    start: u32,
    count: u32,
}

/// The host's IDs, in the order of those that they become.
pub(super) struct Maps {
    uids: Vec<Range>,
    gids: Vec<Range>,
}

impl Maps {
    /// Reads this user's ranges from `/etc/subuid` and `/etc/subgid`.
    pub(super) fn find() -> anyhow::Result<Self> {
        let uid = getuid().as_raw().to_string();
        // `id` also knows the users of a directory service.
        let named = Command::new("id").arg("-un").output().ok();
        let named = named.filter(|output| output.status.success());
        let name = named.map_or(uid.clone(), |output| {
            String::from_utf8_lossy(output.stdout.trim_ascii()).into_owned()
        });
        let read = |file: &str, own: u32| {
            let text = fs::read_to_string(file).unwrap_or_default();
            let mut ranges = subordinate(&text, [&name, &uid]);
            let count: u64 = ranges.iter().map(|range| u64::from(range.count)).sum();
            ensure!(
                count >= u64::from(MIN_IDS),
                "{file} gives the user {name} {count} subordinate IDs, and containers need {MIN_IDS}: add a free range, \
                 for example with `sudo usermod --add-subuids 100000-165535 --add-subgids 100000-165535 {}`",
                osutil::shell::word(&name)
            );
            ranges.insert(
                0,
                Range {
                    start: own,
                    count: 1,
                },
            );
            Ok(ranges)
        };
        Ok(Self {
            uids: read("/etc/subuid", getuid().as_raw())?,
            gids: read("/etc/subgid", getgid().as_raw())?,
        })
    }

    /// Sets the maps of a process that has just made a user namespace.
    pub(super) fn write(&self, process: Pid) -> anyhow::Result<()> {
        for (program, ranges) in [("newuidmap", &self.uids), ("newgidmap", &self.gids)] {
            let mut command = Command::new(program);
            command.arg(process.as_raw_nonzero().to_string());
            let output = command.args(arguments(ranges)).output().with_context(|| {
                format!("failed to run {program}: install the package uidmap (Debian, Ubuntu) or shadow-utils (Fedora)")
            })?;
            ensure!(
                output.status.success(),
                "failed to map the subordinate IDs: {}",
                String::from_utf8_lossy(output.stderr.trim_ascii())
            );
        }
        Ok(())
    }
}

/// The ranges of the lines `OWNER:START:COUNT` that belong to a user, known by name and by UID.
fn subordinate(text: &str, user: [&str; 2]) -> Vec<Range> {
    let mut ranges = Vec::new();
    for line in text.lines() {
        if let [owner, start, count] = line.trim().split(':').collect::<Vec<_>>()[..]
            && user.contains(&owner)
            && let (Ok(start), Ok(count @ 1..)) = (start.parse(), count.parse())
            && !ranges.contains(&Range { start, count })
        {
            ranges.push(Range { start, count });
        }
    }
    ranges
}

/// For each range its first ID inside, its first ID outside, and its length.
fn arguments(ranges: &[Range]) -> Vec<String> {
    let (mut numbers, mut inside) = (Vec::new(), 0);
    for range in ranges {
        numbers.extend([inside, range.start.into(), range.count.into()]);
        inside += u64::from(range.count);
    }
    numbers.iter().map(u64::to_string).collect()
}
