//! `--feature-gates`: Kubernetes 1.37's gates, and the few whose value this server follows.
//!
//! Where Kubernetes fails on an unknown or locked gate, this server warns, because earlier releases started with any.

/// One gate per line: its name, its default, and `locked` if that cannot be changed. `record.sh` generates it.
const GATES: &str = include_str!("feature_gates/gates.txt");

/// The gates that can be switched off. All are beta or GA, and on by default.
const HONOURED: [&str; 4] = [
    "APIResponseCompression",
    "APIServerIdentity",
    "PodTopologyLabelsAdmission",
    "WatchList",
];

/// The gates that are switched off.
#[derive(Clone, Debug, Default)]
pub(crate) struct FeatureGates(Vec<&'static str>);

impl FeatureGates {
    /// Reads `Name=true|false` settings. `warn` gets each one that has no effect, and the reason.
    pub(crate) fn parse(settings: &[String], mut warn: impl FnMut(&str, &str)) -> Self {
        let mut gates = Self::default();
        for setting in settings.iter().filter(|it| !it.trim().is_empty()) {
            if let Err(reason) = gates.set(setting) {
                warn(setting, &reason);
            }
        }
        gates
    }

    /// Whether one of the honoured gates is on.
    pub(crate) fn is_enabled(&self, name: &str) -> bool {
        debug_assert!(HONOURED.contains(&name));
        !self.0.contains(&name)
    }

    fn set(&mut self, setting: &str) -> Result<(), String> {
        let (component, setting) = setting.split_once(':').unwrap_or(("", setting));
        if !matches!(component.trim(), "" | "kube") {
            return Err(format!("component not registered: {component}"));
        }
        let Some((name, value)) = setting.split_once('=') else {
            return Err(format!("missing bool value for {setting}"));
        };
        let (name, value) = (name.trim(), value.trim());
        let value = gocompat::strconv::parse_bool(value.as_bytes())
            .map_err(|_| format!("{value:?} is neither true nor false"))?;
        if let Some(gate) = HONOURED.iter().find(|gate| **gate == name) {
            self.0.retain(|other| other != gate);
            self.0.extend((!value).then_some(*gate));
            return Ok(());
        }
        let mut lines = GATES.lines();
        let line = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        match (name, line) {
            ("AllAlpha", _) if !value => Ok(()),
            ("AllAlpha" | "AllBeta", _) => Err("every feature keeps its default".to_owned()),
            (_, None) => Err(format!("unrecognized feature gate: {name}")),
            (_, Some(line)) if line.starts_with("true") == value => Ok(()),
            (_, Some(line)) if line.ends_with("locked") => {
                Err(format!("feature is locked to {}", !value))
            }
            _ if value => Err("the feature is not implemented".to_owned()),
            _ => Err("the feature cannot be switched off".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests;
