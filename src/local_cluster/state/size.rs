//! The size of a node: its limits on CPU and memory.

use std::fmt;

use api::quantity::{Format, Quantity};
use serde::{Deserialize, Serialize};

const MEBIBYTE: i64 = 1 << 20;
const MILLICORES: std::ops::RangeInclusive<i64> = 100..=4_096_000;
const MEMORY: std::ops::RangeInclusive<i64> = 256 * MEBIBYTE..=1 << 50;
const SERVER_MEMORY_MIN: i64 = 512 * MEBIBYTE;
/// A node keeps a quarter of its memory from its pods, up to this much.
const RESERVED_MEMORY_MAX: i64 = 512 * MEBIBYTE;

// Without a limit, a node may use all that the host has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::Args)]
pub(crate) struct Size {
    /// CPUs that a node has, such as 2, 1.5 or 500m
    #[arg(long = "cpus", value_name = "N", value_parser = Size::parse_cpus)]
    pub(crate) millicores: Option<i64>,
    /// Memory that a node has, such as 2Gi or 512Mi
    #[arg(long, value_name = "SIZE", value_parser = Size::parse_memory)]
    pub(crate) memory: Option<i64>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error("expected from 0.1 to 4096 CPUs, such as 2, 1.5 or 500m")]
    Cpus,
    #[error("expected 256Mi or more, with a unit, such as 2Gi or 512Mi")]
    Memory,
    #[error("a server needs at least 512Mi of memory")]
    SmallServer,
}

impl Size {
    pub(crate) fn parse_cpus(text: &str) -> Result<i64, Invalid> {
        let millicores = Quantity::parse(text).ok().map(|it| it.milli_value());
        millicores
            .filter(|it| MILLICORES.contains(it))
            .ok_or(Invalid::Cpus)
    }

    /// Reads a Kubernetes quantity, or one of Docker's such as `2g` and `512MB`, whose units are binary.
    pub(crate) fn parse_memory(text: &str) -> Result<i64, Invalid> {
        let number = text.trim_end_matches(char::is_alphabetic);
        let unit = match &text[number.len()..] {
            "m" | "mb" | "MB" | "MiB" => "Mi",
            "g" | "gb" | "GB" | "GiB" => "Gi",
            unit => unit,
        };
        let quantity = Quantity::parse(&format!("{}{unit}", number.trim_end()));
        let bytes = quantity.ok().map(|it| it.value());
        bytes
            .filter(|it| MEMORY.contains(it))
            .ok_or(Invalid::Memory)
    }

    /// These limits, and those of `other` where there is none.
    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            millicores: self.millicores.or(other.millicores),
            memory: self.memory.or(other.memory),
        }
    }

    pub(crate) fn check(self, is_server: bool) -> Result<(), Invalid> {
        if is_server && self.memory.is_some_and(|it| it < SERVER_MEMORY_MIN) {
            return Err(Invalid::SmallServer);
        }
        Ok(())
    }

    /// The flags with which a kubelet reports this size, and limits its pods so that they run out of memory first.
    pub(super) fn arguments(self) -> Vec<String> {
        let mut arguments = Vec::new();
        if self != Self::default() {
            arguments.push(format!("--kubelet-arg=capacity={self}"));
        }
        if let Some(memory) = self.memory {
            let reserved = (memory / 4).min(RESERVED_MEMORY_MAX) / MEBIBYTE;
            arguments.push(format!("--kubelet-arg=kube-reserved=memory={reserved}Mi"));
        }
        arguments
    }
}

impl fmt::Display for Size {
    /// Writes the limits as a list of resources, such as `cpu=2,memory=1Gi`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut limits = Vec::new();
        if let Some(millicores) = self.millicores {
            limits.push(format!(
                "cpu={}",
                Quantity::milli(millicores, Format::DecimalSi)
            ));
        }
        if let Some(bytes) = self.memory {
            limits.push(format!("memory={}", Quantity::new(bytes, Format::BinarySi)));
        }
        f.write_str(&limits.join(","))
    }
}
