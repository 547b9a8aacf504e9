//! Canonical formatting of resource quantities.

use std::fmt;

use num_bigint::BigInt;

use super::amount::Amount;
use super::decimal::{Decimal, power};
use super::{Format, Number, Quantity};

pub(super) fn print(of: &Quantity, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    if of.is_zero() {
        return out.write_str("0");
    }
    if of.format == Format::BinarySi
        && let Some(whole) = binary(of)
    {
        return print_binary(whole, out);
    }
    let exponent = match of.number {
        Number::Small(amount) => print_small(amount, out)?,
        Number::Big(ref decimal) => print_big(decimal.clone(), out)?,
    };
    let suffix = match exponent {
        0 => return Ok(()),
        -9 => Some("n"),
        -6 => Some("u"),
        -3 => Some("m"),
        3 => Some("k"),
        6 => Some("M"),
        9 => Some("G"),
        12 => Some("T"),
        15 => Some("P"),
        18 => Some("E"),
        _ => None,
    };
    match suffix.filter(|_| of.format != Format::DecimalExponent) {
        Some(suffix) => out.write_str(suffix),
        None => write!(out, "e{exponent}"),
    }
}

/// The number, if powers of 1024 can show it: whole, and not smaller than 1024.
fn binary(of: &Quantity) -> Option<BigInt> {
    let (value, exact) = match &of.number {
        Number::Small(amount) => match amount.at_scale(0) {
            Some(value) => (value.into(), amount.scale >= 0 || amount.rounded(0).1),
            None => (Decimal::from(*amount), true).into_whole(),
        },
        Number::Big(decimal) => decimal.clone().rounded(0).into_whole(),
    };
    (exact && value.magnitude() >= BigInt::from(1024).magnitude()).then_some(value)
}

trait IntoWhole {
    fn into_whole(self) -> (BigInt, bool);
}

impl IntoWhole for (Decimal, bool) {
    fn into_whole(self) -> (BigInt, bool) {
        (self.0.value * power(self.0.scale), self.1)
    }
}

fn print_binary(value: BigInt, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    let suffixes = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
    let zeros = value.trailing_zeros().unwrap_or(0);
    let times = usize::try_from(zeros / 10).unwrap_or(usize::MAX);
    let times = times.min(suffixes.len() - 1);
    write!(out, "{}{}", value >> (times * 10), suffixes[times])
}

fn print_small(amount: Amount, out: &mut fmt::Formatter<'_>) -> Result<i32, fmt::Error> {
    let reduced = amount.reduced();
    let over = reduced.scale.rem_euclid(3);
    let factor = [1, 10, 100][usize::try_from(over).unwrap_or(0)];
    match reduced.value.checked_mul(factor) {
        Some(value) => {
            write!(out, "{value}")?;
            Ok(reduced.scale - over)
        }
        None => print_big(amount.into(), out),
    }
}

fn print_big(decimal: Decimal, out: &mut fmt::Formatter<'_>) -> Result<i32, fmt::Error> {
    let reduced = decimal.reduced();
    let over = reduced.scale.rem_euclid(3);
    write!(out, "{}", reduced.value * power(over))?;
    Ok(reduced.scale - over)
}
