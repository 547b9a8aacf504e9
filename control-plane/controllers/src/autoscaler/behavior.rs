//! HPA scaling `behavior`: stabilization windows that damp fluctuating metrics, and policies that limit the scaling
//! rate.

#[cfg(test)]
mod tests;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::autoscaling::v2::{
    HPAScalingPolicy, HPAScalingRules, HorizontalPodAutoscalerBehavior,
};

/// The default scale-down stabilization window, in seconds.
const SCALE_DOWN_WINDOW: i32 = 300;

/// An HPA's recent recommendations and scale events.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScalingHistory {
    recommended: Vec<(Timestamp, i32)>,
    changed: Vec<(Timestamp, i32)>,
}

/// The desired replica count, and the conditions that explain it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Decision {
    /// The number of pods.
    pub(crate) replicas: i32,
    /// Reason and message of the condition `AbleToScale`.
    pub(crate) able: (&'static str, &'static str),
    /// Status, reason and message of the condition `ScalingLimited`.
    pub(crate) limited: (bool, &'static str, &'static str),
}

/// The scale-up or scale-down rules, with defaults filled in.
fn rules(behavior: Option<&HorizontalPodAutoscalerBehavior>, grows: bool) -> HPAScalingRules {
    let given = behavior.and_then(|it| {
        if grows {
            it.scale_up.clone()
        } else {
            it.scale_down.clone()
        }
    });
    let mut rules = given.unwrap_or_default();
    let policy = |type_: &str, value| HPAScalingPolicy {
        period_seconds: 15,
        type_: type_.to_owned(),
        value,
    };
    let all = [policy("Percent", 100), policy("Pods", 4)];
    let count = if grows { 2 } else { 1 };
    rules.policies = rules
        .policies
        .filter(|it| !it.is_empty())
        .or_else(|| Some(all[..count].to_vec()));
    let window = if grows { 0 } else { SCALE_DOWN_WINDOW };
    rules.stabilization_window_seconds.get_or_insert(window);
    rules
}

impl ScalingHistory {
    /// Records a scale event.
    pub(crate) fn change(&mut self, by: i32, now: Timestamp) {
        self.changed.push((now, by));
    }

    /// Applies the stabilization window and the scaling policies to the current recommendation.
    pub(crate) fn decide(
        &mut self,
        behavior: Option<&HorizontalPodAutoscalerBehavior>,
        current: i32,
        recommended: i32,
        (least, most): (i32, i32),
        now: Timestamp,
    ) -> Decision {
        if self.recommended.is_empty() {
            self.recommended.push((now, current));
        }
        let (up, down) = (rules(behavior, true), rules(behavior, false));
        let within = |seconds: Option<i32>| {
            let first = now - SignedDuration::from_secs(seconds.unwrap_or_default().into());
            self.recommended
                .iter()
                .filter(move |(at, _)| *at > first)
                .map(|(_, size)| *size)
        };
        let lowest = within(up.stabilization_window_seconds).fold(recommended, i32::min);
        let highest = within(down.stabilization_window_seconds).fold(recommended, i32::max);
        let steady = current.max(lowest).min(highest);
        self.recommended.push((now, recommended));
        let hour = now - SignedDuration::from_hours(1);
        self.recommended.retain(|(at, _)| *at > hour);
        self.changed.retain(|(at, _)| *at > hour);
        let able = if steady == recommended {
            ("ReadyForNewScale", "recommended size matches current size")
        } else if recommended >= current {
            (
                "ScaleUpStabilized",
                "recent recommendations were lower than current one, applying the lowest recent recommendation",
            )
        } else {
            (
                "ScaleDownStabilized",
                "recent recommendations were higher than current one, applying the highest recent recommendation",
            )
        };
        let (replicas, limited) = self.limit(&up, &down, current, steady, (least, most), now);
        Decision {
            replicas,
            able,
            limited,
        }
    }

    fn limit(
        &self,
        up: &HPAScalingRules,
        down: &HPAScalingRules,
        current: i32,
        wanted: i32,
        (least, most): (i32, i32),
        now: Timestamp,
    ) -> (i32, (bool, &'static str, &'static str)) {
        if wanted > current {
            let limit = self.furthest(up, current, true, now).max(current);
            if wanted > limit.min(most) {
                let why = if most > limit {
                    (
                        "ScaleUpLimit",
                        "the desired replica count is increasing faster than the maximum scale rate",
                    )
                } else {
                    (
                        "TooManyReplicas",
                        "the desired replica count is more than the maximum replica count",
                    )
                };
                return (limit.min(most), (true, why.0, why.1));
            }
        } else if wanted < current {
            let limit = self.furthest(down, current, false, now).min(current);
            if wanted < limit.max(least) {
                let why = if least < limit {
                    (
                        "ScaleDownLimit",
                        "the desired replica count is decreasing faster than the maximum scale rate",
                    )
                } else {
                    (
                        "TooFewReplicas",
                        "the desired replica count is less than the minimum replica count",
                    )
                };
                return (limit.max(least), (true, why.0, why.1));
            }
        }
        let message = "the desired count is within the acceptable range";
        (wanted, (false, "DesiredWithinRange", message))
    }

    /// The furthest replica count that the scaling policies allow now.
    fn furthest(&self, rules: &HPAScalingRules, current: i32, grows: bool, now: Timestamp) -> i32 {
        let select = rules.select_policy.as_deref();
        if select == Some("Disabled") {
            return current;
        }
        let limits = rules.policies.iter().flatten().map(|policy| {
            let first = now - SignedDuration::from_secs(policy.period_seconds.into());
            let recent = self.changed.iter().filter(|(at, _)| *at > first);
            let start = current - recent.map(|(_, by)| by).sum::<i32>();
            let by = if policy.type_ == "Pods" {
                policy.value
            } else {
                let scaled = i64::from(start) * i64::from(policy.value);
                i32::try_from((scaled + 99) / 100).unwrap_or(i32::MAX)
            };
            if grows {
                start.saturating_add(by)
            } else {
                start - by
            }
        });
        // The policy that allows the largest change applies, unless `selectPolicy` is `Min`.
        let wants_high = grows != (select == Some("Min"));
        let found = if wants_high {
            limits.max()
        } else {
            limits.min()
        };
        found.unwrap_or(current)
    }
}
