//! Resolves an `IntOrString` pod count, such as `maxSurge` or `maxUnavailable`: an absolute number or a percentage.

#[cfg(test)]
mod tests;

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

/// How a percentage is rounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Round {
    Down,
    Up,
}

/// Resolves `5` or `25%` of `total`; `None` for other strings, which the API server rejects.
pub(crate) fn amount(value: &IntOrString, total: i32, round: Round) -> Option<i32> {
    let percent = match value {
        IntOrString::Int(number) => return Some(*number),
        IntOrString::String(text) => text.strip_suffix('%')?.parse::<i64>().ok()?,
    };
    let product = i64::from(total) * percent;
    let rounded = match round {
        Round::Down => product.div_euclid(100),
        Round::Up => (product + 99).div_euclid(100),
    };
    i32::try_from(rounded).ok()
}
