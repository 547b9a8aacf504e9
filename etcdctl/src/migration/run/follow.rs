//! Follows the source until a switch is asked for and can be short.

use std::fs::File;
use std::time::Duration;

use tokio::time::Instant;

use super::{Migration, POLL_INTERVAL, switch};
use crate::migration::error::{Error, Result};
use crate::migration::replay::Replay;
use crate::migration::state::{SWITCH, SWITCHING};
use crate::migration::target::Target;
use crate::migration::verify::verify;
use crate::migration::{access, fence};

/// The target is in step if it reaches the source's current revision within this time.
const LAG_MAX: Duration = Duration::from_millis(300);
/// How often progress is printed, and what no watch reports is looked at.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The revisions of both sides at one time.
#[derive(Clone, Copy)]
struct Position {
    time: Instant,
    source: i64,
    target: i64,
}

impl Migration<'_> {
    /// Verifies the target when it is first in step, and again for a switch. Returns how long that took, and
    /// the lock [`SWITCHING`].
    pub(super) async fn follow(
        &mut self,
        replay: &mut Replay,
        target: &mut Target,
    ) -> Result<(Duration, File)> {
        let mut check_at = Instant::now();
        let mut was_verified = false;
        let mut earlier = None;
        // Whether the last report names a member that is down, and must stay.
        let mut lacks_member = false;
        // Set once the switch that is being asked for is prepared.
        let mut hash_time = None;
        loop {
            let goal = replay
                .source
                .header_of(self.state.source_cluster)
                .await?
                .revision;
            let padding =
                access::pad_log(&mut replay.source, &mut replay.target, &self.state).await?;
            if Instant::now() >= check_at {
                let now = Position {
                    time: Instant::now(),
                    source: goal,
                    target: replay.applied,
                };
                let earlier = earlier.replace(now);
                if !std::mem::take(&mut lacks_member) {
                    self.report(now, earlier, padding, was_verified);
                }
                self.check(replay).await?;
                check_at = Instant::now() + CHECK_INTERVAL;
                continue;
            }
            if !replay.advance(goal, LAG_MAX).await? || padding > 0 {
                continue;
            }
            let is_asked = self.directory.is_locked(SWITCH);
            if let Some(time) = hash_time.take()
                && is_asked
                && !replay.is_in_doubt
            {
                // `switch` gives up in the opposite order, so one of the two sees the other.
                let switching = self.directory.lock(SWITCHING)?;
                if self.directory.is_locked(SWITCH) {
                    return Ok((time, switching));
                }
                continue;
            }
            if was_verified && !is_asked {
                replay.advance(i64::MAX, POLL_INTERVAL).await?;
                continue;
            }
            if let Some(endpoint) = target.silent_member().await {
                self.say(format!(
                    "Following: the target's member at {endpoint} does not answer, and the switch needs every member."
                ));
                lacks_member = true;
                continue;
            }
            let copy_time = self.rehearse(replay, target).await?;
            let limit = self.options.switch_timeout;
            if is_asked && copy_time > limit {
                return Err(Error::LongPause(copy_time, limit));
            }
            let began = Instant::now();
            if let Some(hash) = verify(replay, target, &self.state.seed).await? {
                let (took, revision) = (began.elapsed(), replay.applied);
                let pause = copy_time + switch::fixed_time(replay, took).await?;
                self.say(format!(
                    "Ready to switch: both sides have hash {hash} at revision {revision}. \
                    Clients will pause for about {} ms.",
                    pause.as_millis()
                ));
                was_verified = true;
                hash_time = is_asked.then_some(took);
            }
        }
    }

    /// Copies the leases and v2 keys, so that less is left for the pause. Returns how long the rest will take.
    async fn rehearse(&self, replay: &mut Replay, target: &Target) -> Result<Duration> {
        self.check(replay).await?;
        let (source, leases) = (&mut replay.source, &mut replay.leases);
        let ids = leases.prune(source, &mut replay.target).await?;
        leases.provide(source, &replay.target, &ids).await?;
        let leftovers = self.leftovers(source).await?;
        let is_pintle = leases.is_suspended;
        let copy_v2_keys = async || match leftovers.v2_keys().await? {
            Some(tree) if !is_pintle && !tree.is_empty() => Err(Error::V2Keys(
                "the target is etcd, and only Pintle takes them".to_owned(),
            )),
            Some(tree) => target.write_v2(&tree).await.map(drop),
            None => Ok(()),
        };
        copy_v2_keys().await?;
        let began = Instant::now();
        copy_v2_keys().await?;
        leases.rehearse(source, &replay.target, &ids).await?;
        Ok(began.elapsed())
    }

    async fn check(&self, replay: &mut Replay) -> Result<()> {
        fence::check_clear(&mut replay.source, &self.state).await?;
        access::check_unchanged(&mut replay.source, &self.state.seed).await?;
        replay
            .leases
            .prune(&mut replay.source, &mut replay.target)
            .await?;
        replay.compact().await.map(drop)
    }

    fn report(
        &mut self,
        now: Position,
        earlier: Option<Position>,
        padding: u64,
        was_verified: bool,
    ) {
        let (applied, lag) = (now.target, now.source - now.target);
        let mut line = format!("Following: the target is at revision {applied}, {lag} behind.");
        if let Some(earlier) = earlier.filter(|it| it.source < now.source || it.target < applied) {
            let seconds = (now.time - earlier.time).as_secs_f64();
            let written = (now.source - earlier.source) as f64 / seconds;
            let replayed = (applied - earlier.target) as f64 / seconds;
            line += &format!(
                " The source writes {written:.0} revisions a second, and the target replays {replayed:.0}."
            );
        }
        if was_verified {
            line += " It has been verified.";
        }
        if padding > 0 {
            line +=
                &format!(" Its log needs {padding} more entries to reject the source's tokens.");
        }
        self.say(line);
    }
}
