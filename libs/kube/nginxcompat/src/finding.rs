//! Annotations that are not applied, and what follows from that.

use std::fmt;

use api::ingress::Protection;

/// An annotation that is not applied. It is displayed as a warning for the user.
#[derive(Debug)]
pub struct Finding {
    /// Its key.
    pub key: String,
    /// The consequence for the Ingress.
    pub effect: Effect,
    /// A description of the valid values, if the annotation is supported.
    pub expected: Option<&'static str>,
    pub(crate) protection: Option<Protection>,
    /// The cause, if the value as a whole is not at fault. For [`Effect::Ignored`] it includes the consequence.
    pub(crate) detail: Option<String>,
}

/// What a [`Finding`] does to its Ingress, in rising order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// It is served without the annotation.
    Ignored,
    /// It is served only over HTTPS.
    HttpsOnly,
    /// It is not served.
    NotServed,
}

impl fmt::Display for Finding {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "annotation {} is not enforced by Pintle: ", self.key)?;
        match (&self.detail, self.expected, self.protection) {
            (Some(detail), ..) => out.write_str(detail)?,
            (None, Some(expected), _) => write!(out, "its value must be {expected}")?,
            (None, None, Some(protection)) => write!(out, "it asks for {protection}")?,
            (None, None, None) => {
                out.write_str("it is unsupported, or depends on one that is not set")?
            }
        }
        out.write_str(match self.effect {
            Effect::Ignored if self.detail.is_some() => "",
            Effect::Ignored => ", so it has no effect",
            Effect::HttpsOnly => {
                ", so this Ingress is not served over HTTP (403, no redirect), and over HTTPS only if spec.tls has a certificate"
            }
            Effect::NotServed => ", so this Ingress is not served",
        })
    }
}
