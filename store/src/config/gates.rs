//! Feature gates, given as `--feature-gates=A=true,B=false`.
//!
//! Every gate of etcd 3.7 is accepted, so that manifests written for it start. Those that concern bbolt or
//! defragmentation pauses have no effect.

use gocompat::strconv::{NumError, parse_bool};

/// An invalid `name=bool` pair.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It has no `=`.
    #[error("missing bool value for {0}")]
    NoValue(String),
    /// Its value is no boolean.
    #[error("invalid value of {0}, err: {1}")]
    Value(String, NumError),
    /// No gate has its name.
    #[error("unrecognized feature gate: {0}")]
    Unknown(String),
}

/// The maturity of a feature, as in Kubernetes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Disabled by default.
    Alpha,
    /// Enabled by default.
    Beta,
}

impl Stage {
    /// The name as help and metrics show it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Stage::Alpha => "ALPHA",
            Stage::Beta => "BETA",
        }
    }
}

/// All gates in the order of their names, with stage and default.
pub(crate) const KNOWN: [(&str, Stage, bool); 11] = [
    ("AllAlpha", Stage::Alpha, false),
    ("AllBeta", Stage::Beta, false),
    ("CompactHashCheck", Stage::Alpha, false),
    ("FastLeaseKeepAlive", Stage::Beta, true),
    ("InitialCorruptCheck", Stage::Alpha, false),
    ("LeaseCheckpoint", Stage::Alpha, false),
    ("LeaseCheckpointPersist", Stage::Alpha, false),
    ("PriorityRequest", Stage::Alpha, false),
    ("SetMemberLocalAddr", Stage::Alpha, false),
    ("StopGRPCServiceOnDefrag", Stage::Alpha, false),
    ("TxnModeWriteWithSharedBuffer", Stage::Beta, true),
];

/// The feature gates that the user set; the others have their default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Gates {
    set: [Option<bool>; KNOWN.len()],
}

impl Gates {
    /// Adds `name=bool` pairs separated by commas.
    ///
    /// # Errors
    /// etcd's message for an unknown gate or a non-boolean value.
    pub fn set(&mut self, text: &str) -> Result<(), Error> {
        let mut overrides = Vec::new();
        for pair in text.split(',').filter(|pair| !pair.is_empty()) {
            let Some((name, value)) = pair.split_once('=') else {
                return Err(Error::NoValue(pair.trim().to_owned()));
            };
            let (name, value) = (name.trim(), value.trim());
            let on = parse_bool(value.as_bytes())
                .map_err(|error| Error::Value(format!("{name}={value}"), error))?;
            overrides.push((name, on));
        }
        for (name, on) in overrides {
            let at = KNOWN
                .iter()
                .position(|(known, ..)| *known == name)
                .ok_or_else(|| Error::Unknown(name.to_owned()))?;
            self.set[at] = Some(on);
            let stage = match name {
                "AllAlpha" => Stage::Alpha,
                "AllBeta" => Stage::Beta,
                _ => continue,
            };
            for (slot, (_, of, _)) in self.set.iter_mut().zip(KNOWN) {
                if of == stage && slot.is_none() {
                    *slot = Some(on);
                }
            }
        }
        Ok(())
    }

    /// Whether a gate is enabled; false for unknown names.
    #[must_use]
    pub fn enabled(&self, name: &str) -> bool {
        self.iter().any(|(known, _, on)| known == name && on)
    }

    /// Every gate with its stage and whether it is on.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, Stage, bool)> + '_ {
        KNOWN
            .iter()
            .zip(self.set)
            .map(|((name, stage, default), set)| (*name, *stage, set.unwrap_or(*default)))
    }

    /// The gates that were set, as `A=true,B=false`.
    #[must_use]
    pub fn text(&self) -> String {
        let pairs = KNOWN.iter().zip(self.set);
        let pairs = pairs.filter_map(|((name, ..), set)| set.map(|on| format!("{name}={on}")));
        pairs.collect::<Vec<_>>().join(",")
    }
}
