//! The flags of the eviction [`Policy`].

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use gocompat::duration::parse_non_negative;
use unenforced::Warnings;

use super::{File, Invalid, duration, invalid};
use crate::base::thresholds::{Amount, Policy, Signal};

const HARD: Map = Map("--eviction-hard (evictionHard)", '<');
const SOFT: Map = Map("--eviction-soft (evictionSoft)", '<');
const GRACE: Map = Map(
    "--eviction-soft-grace-period (evictionSoftGracePeriod)",
    '=',
);
const RECLAIM: Map = Map("--eviction-minimum-reclaim (evictionMinimumReclaim)", '=');

#[derive(Clone, Debug, clap::Args)]
#[group(id = "eviction")]
pub(super) struct Flags {
    /// Hard eviction thresholds, such as memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%,pid.available<5%
    #[arg(long, value_name = "SIGNALS")]
    eviction_hard: Option<String>,
    /// Thresholds that evict only when they have been met for their grace period, such as memory.available<500Mi
    #[arg(long, value_name = "SIGNALS")]
    eviction_soft: Vec<String>,
    /// Grace period of each soft threshold, such as memory.available=2m
    #[arg(long, value_name = "SIGNALS")]
    eviction_soft_grace_period: Vec<String>,
    /// Cap on a pod's termination grace period in a soft eviction; negative for none (default: 0)
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    eviction_max_pod_grace_period: Option<i32>,
    /// How far above its threshold a signal must rise before reclaiming stops, such as nodefs.available=1Gi
    #[arg(long, value_name = "SIGNALS")]
    eviction_minimum_reclaim: Vec<String>,
    /// How long a pressure condition outlasts its cause (default: 5m)
    #[arg(long, value_name = "DURATION", value_parser = parse_non_negative)]
    eviction_pressure_transition_period: Option<Duration>,
}

/// A setting with a value for each signal: its name, and what separates signal and value in the flag.
struct Map(&'static str, char);

impl Flags {
    pub(super) fn resolve(&self, file: &File, warnings: &mut Warnings) -> Result<Policy, Invalid> {
        let mut policy = Policy::default();
        let hard = self.eviction_hard.as_slice();
        if hard.is_empty()
            && (file.eviction_hard.is_none() || file.merge_default_eviction_settings == Some(true))
        {
            policy.hard = Policy::default_hard();
        }
        policy.hard.extend(HARD.read(
            hard,
            file.eviction_hard.as_ref(),
            Amount::threshold,
            warnings,
        )?);
        let soft = SOFT.read(
            &self.eviction_soft,
            file.eviction_soft.as_ref(),
            Amount::threshold,
            warnings,
        )?;
        let (flag, field) = (
            &self.eviction_soft_grace_period,
            &file.eviction_soft_grace_period,
        );
        let periods = GRACE.read(flag, field.as_ref(), parse_non_negative, warnings)?;
        for (signal, amount) in soft.into_iter().filter(|it| it.1 != Amount::Percent(0.0)) {
            let missing = || {
                invalid(
                    GRACE.0,
                    format_args!("the soft threshold {} has none", signal.name()),
                )
            };
            policy
                .soft
                .insert(signal, (amount, *periods.get(&signal).ok_or_else(missing)?));
        }
        let (flag, field) = (
            &self.eviction_minimum_reclaim,
            &file.eviction_minimum_reclaim,
        );
        policy.minimum_reclaim =
            RECLAIM.read(flag, field.as_ref(), str::parse::<Amount>, warnings)?;
        let grace = self
            .eviction_max_pod_grace_period
            .or(file.eviction_max_pod_grace_period);
        policy.max_pod_grace_period = grace.unwrap_or(0).into();
        let period = duration(
            "evictionPressureTransitionPeriod",
            file.eviction_pressure_transition_period.as_deref(),
        )?;
        policy.transition_period = self
            .eviction_pressure_transition_period
            .or(period)
            .unwrap_or(policy.transition_period);
        Ok(policy)
    }
}

impl Map {
    /// A flag replaces the whole field.
    fn read<T, E: Display>(
        &self,
        flag: &[String],
        field: Option<&BTreeMap<String, String>>,
        parse: impl Fn(&str) -> Result<T, E>,
        warnings: &mut Warnings,
    ) -> Result<BTreeMap<Signal, T>, Invalid> {
        let Self(setting, separator) = *self;
        let field = field.filter(|_| flag.is_empty()).into_iter().flatten();
        let mut pairs = Vec::from_iter(field.map(|(name, value)| (name.as_str(), value.as_str())));
        for item in flag
            .iter()
            .flat_map(|it| it.split(','))
            .filter(|it| !it.is_empty())
        {
            let malformed = || {
                invalid(
                    setting,
                    format_args!("expected SIGNAL{separator}VALUE, found {item:?}"),
                )
            };
            pairs.push(item.split_once(separator).ok_or_else(malformed)?);
        }
        let mut values = BTreeMap::new();
        for (name, value) in pairs {
            let Some(signal) =
                Signal::parse(name.trim()).map_err(|error| invalid(setting, error))?
            else {
                warnings.add(
                    format_args!("{name} in {setting}"),
                    "writable layers count towards imagefs",
                );
                continue;
            };
            values.insert(
                signal,
                parse(value.trim()).map_err(|error| invalid(setting, error))?,
            );
        }
        Ok(values)
    }
}
