//! The switch: one half that can be undone, and one that is repeated until it is done.

use std::time::Duration;

use store::switchover::Step;
use tokio::time::{Instant, timeout};

use super::{ANONYMOUS_V2, Migration};
use crate::client::Client;
use crate::migration::error::{Error, Result};
use crate::migration::replay::Replay;
use crate::migration::state::Phase;
use crate::migration::target::Target;
use crate::migration::verify::verify;
use crate::migration::{access, fence, leases, renew, v2};

/// A verification that is this quick is repeated while the clients wait.
const HASH_TIME_MAX: Duration = Duration::from_millis(300);
/// How long the source may take to notice that clients have been disconnected.
const DISCONNECT_TIME_MAX: Duration = Duration::from_secs(2);
/// How long the clients wait for the fence of the source's v2 API.
const V2_FENCE_TIME_MAX: Duration = Duration::from_secs(2);

/// The calls that a switch makes one after the other, at the source and at the target.
const SOURCE_ROUND_TRIPS: u32 = 20;
const TARGET_ROUND_TRIPS: u32 = 20;

/// Estimates the part of the pause that does not grow with the leases and v2 keys.
pub(super) async fn fixed_time(replay: &mut Replay, hash_time: Duration) -> Result<Duration> {
    let began = Instant::now();
    replay.source.header().await?;
    let at_source = began.elapsed();
    replay.target.append_nothing().await?;
    let at_target = began.elapsed() - at_source;
    let hash = Some(hash_time).filter(|time| *time <= HASH_TIME_MAX);
    Ok(at_source * SOURCE_ROUND_TRIPS + at_target * TARGET_ROUND_TRIPS + hash.unwrap_or_default())
}

impl Migration<'_> {
    /// Holds the clients back, fences the source, and brings the target to its final state.
    pub(super) async fn fence(
        &mut self,
        replay: &mut Replay,
        target: &mut Target,
        hash_time: Duration,
    ) -> Result<()> {
        let leftovers = self.leftovers(&mut replay.source).await?;
        self.state.v2_endpoint = leftovers.v2_endpoint().await;
        let id = self.state.id;
        // One link per gateway carries all steps, so `Close` fails if a hold has ended in between.
        let mut gateways = self.state.gateways.connect(id).await?;
        gateways
            .ask(&Step::Check(self.state.target.clone()))
            .await?;
        self.say("Switching. If this is interrupted, repeat `migration run` at once.".to_owned());
        self.state.switches += 1;
        self.directory.save(&mut self.state, Phase::Fencing)?;
        self.paused_at = Some(Instant::now());
        let limit = self.options.switch_timeout;
        let patience = DISCONNECT_TIME_MAX.min(limit / 2);
        let steps = async {
            gateways.ask(&Step::Hold).await?;
            // Before the fence, which would fail their writes. One stream is the replay's.
            leftovers.check_clients(1, patience).await?;
            fence::raise(&mut replay.source, &self.state).await?;
            self.drain(replay, target, hash_time).await?;
            let copied = match leftovers.v2_keys().await? {
                Some(tree) => Some((target.write_v2(&tree).await?, tree)),
                None => None,
            };
            replay.stop_watching();
            gateways.ask(&Step::Close).await?;
            // The fence stops neither new clients nor writes of v2 keys.
            leftovers.check_clients(0, patience).await?;
            if let Some((copy, original)) = &copied {
                let now = leftovers.v2_keys().await?.unwrap_or_default();
                if !self.options.accepted.clients {
                    if let Some(key) = now.written_since(original) {
                        return Err(Error::V2Client(key.to_owned()));
                    }
                    if let Some(key) = now.missing_in(copy) {
                        return Err(Error::V2Expired(key.to_owned()));
                    }
                }
            }
            let is_fenced = fence::is_raised(&mut replay.source, &self.state).await?;
            if !is_fenced || replay.source.header().await?.revision != replay.applied {
                return Err(Error::Unfenced);
            }
            access::check_unchanged(&mut replay.source, &self.state.seed).await?;
            Ok(copied.and_then(|(_, original)| original.unmatched()))
        };
        self.unmatched = timeout(limit, steps)
            .await
            .map_err(|_| Error::SwitchTimeout(limit))??;
        self.state.last_revision = replay.applied;
        if !self.state.suspends_leases {
            self.state.leases = replay.leases.copied();
        }
        Ok(())
    }

    /// Copies what the fenced source has and the target lacks.
    async fn drain(
        &self,
        replay: &mut Replay,
        target: &mut Target,
        hash_time: Duration,
    ) -> Result<()> {
        let last = replay
            .source
            .header_of(self.state.source_cluster)
            .await?
            .revision;
        let limit = self.options.switch_timeout;
        if !replay.advance(last, limit).await? {
            return Err(Error::SwitchTimeout(limit));
        }
        if hash_time <= HASH_TIME_MAX || replay.is_in_doubt {
            verify(replay, target, &self.state.seed)
                .await?
                .ok_or(Error::Unfenced)?;
        }
        while access::pad_log(&mut replay.source, &mut replay.target, &self.state).await? > 0 {}
        if !self.state.suspends_leases {
            renew::all(target).await?;
        }
        replay
            .leases
            .copy(&mut replay.source, &mut replay.target)
            .await?;
        if replay.target.header().await?.revision != last {
            return Err(Error::Diverged(last));
        }
        Ok(())
    }

    /// Opens the target and moves the gateways. It does not need the source.
    pub(super) async fn finish(&mut self, mut target: Target) -> Result<()> {
        let last = self.state.last_revision;
        let is_resumed = self.paused_at.is_none();
        if is_resumed && self.state.phase < Phase::Done {
            self.say("Finishing the interrupted switch.".to_owned());
        }
        let mut is_v2_fenced = self.state.phase == Phase::Done;
        if self.state.phase == Phase::Opening {
            if target
                .any
                .header_of(self.state.target_cluster)
                .await?
                .revision
                < last
            {
                return Err(Error::Regressed(last));
            }
            // Before anyone can get a lock at the target. A source that is gone must not hold the clients up.
            is_v2_fenced = timeout(V2_FENCE_TIME_MAX, self.fence_v2()).await == Ok(true);
            if is_resumed && !self.state.suspends_leases {
                renew::all(&mut target).await?;
                leases::restore(&mut target.any, &self.state.leases, last).await?;
            }
            access::open(&mut target.any, &self.state.seed).await?;
            target.settle().await;
            self.directory.save(&mut self.state, Phase::Moving)?;
        }
        if self.state.phase == Phase::Moving {
            access::remove_user(&mut target.any, self.state.user()).await?;
            self.state
                .gateways
                .ask(self.state.id, &Step::Move(self.state.target.clone()))
                .await?;
        }
        let pause = self
            .paused_at
            .map(|at| format!(" after a pause of {} ms", at.elapsed().as_millis()));
        let advice = if !is_v2_fenced && !self.fence_v2().await {
            "Stop the source at once: its v2 API could not be fenced."
        } else if self.options.accepted.clients {
            "Stop the source at once: clients that were left there still renew their leases, and so keep their locks."
        } else {
            "Stop the source; it stays fenced."
        };
        let mut advice = advice.to_owned();
        if self.state.v2_endpoint.is_some() && !self.options.accepted.v2_keys {
            advice += " Hidden v2 keys that --hidden-v2-keys did not name are still at the source, whose v2 user root has the \
                password in state.json.";
            advice.extend(self.unmatched.iter().flat_map(|it| [" ", it]));
            if self.state.seed.auth_enabled {
                advice = format!("{advice} Warning: {ANONYMOUS_V2} now.");
            }
        }
        self.directory.save(&mut self.state, Phase::Done)?;
        self.say(format!(
            "Switched at revision {last}{}. {advice}",
            pause.unwrap_or_default()
        ));
        self.directory.remove_copies()
    }

    /// Returns false if the source may still serve clients of the v2 API.
    async fn fence_v2(&self) -> bool {
        let Some(endpoint) = &self.state.v2_endpoint else {
            return true;
        };
        let client = &Client::new(self.options.source.clone(), self.options.clock);
        let source = v2::Api { client, endpoint };
        source.fence(&self.state.password).await.is_ok()
    }
}
