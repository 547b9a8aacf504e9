//! Outlines: which parts of an object a write needs (docs/adr/0039).

use serde_json::{Map, Value};

use self::Outline::{Each, Emptied, Except, Hidden, Only, Shown};

/// Which parts of a value are in its excerpt.
#[derive(Clone, Copy, Debug)]
pub enum Outline {
    /// All of it.
    Shown,
    /// None of it.
    Hidden,
    /// A member that is hidden, with an empty object in its place.
    Emptied,
    /// An object whose other members are hidden.
    Only(&'static [(&'static str, Outline)]),
    /// An object whose other members are shown.
    Except(&'static [(&'static str, Outline)]),
    /// A list, with the outline of its items.
    Each(&'static Outline),
}

/// What a binding, a deletion and a write of the status see of a pod's spec. Any other field reads as absent there.
pub const POD_SPEC: Outline = Only(&[
    ("containers", Each(&CONTAINER)),
    ("ephemeralContainers", Shown),
    ("hostNetwork", Shown),
    ("initContainers", Each(&CONTAINER)),
    ("nodeName", Shown),
    ("os", Shown),
    ("readinessGates", Shown),
    ("resourceClaims", Shown),
    ("restartPolicy", Shown),
    ("schedulerName", Shown),
    ("schedulingGates", Shown),
    ("serviceAccountName", Shown),
    ("terminationGracePeriodSeconds", Shown),
]);

const CONTAINER: Outline = Only(&[
    ("name", Shown),
    ("resources", Shown),
    ("restartPolicy", Shown),
    ("restartPolicyRules", Shown),
]);

impl Outline {
    /// The outline of an object's member.
    #[must_use]
    pub fn member(self, name: &str) -> Self {
        let (listed, others) = match self {
            Only(listed) => (listed, Hidden),
            Except(listed) => (listed, Shown),
            _ => return self,
        };
        let found = listed.iter().find(|(known, _)| *known == name);
        found.map_or(others, |(_, outline)| *outline)
    }

    /// The parts of a value that this shows; `None` if it is hidden.
    pub(crate) fn excerpt(self, value: &Value) -> Option<Value> {
        Some(match (self, value) {
            (Hidden, _) => return None,
            (Emptied, _) => Map::new().into(),
            (Only(_) | Except(_), Value::Object(members)) => {
                let shown = |(name, value): (&String, _)| {
                    Some((name.clone(), self.member(name).excerpt(value)?))
                };
                members.iter().filter_map(shown).collect()
            }
            (Each(item), Value::Array(items)) => {
                items.iter().filter_map(|it| item.excerpt(it)).collect()
            }
            _ => value.clone(),
        })
    }
}
