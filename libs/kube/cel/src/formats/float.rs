//! Floating-point numbers as text.

/// Go's `%g`: the shortest digits, with an exponent below 1e-4 and from 1e6 on.
pub(crate) fn general(number: f64) -> String {
    if let Some(name) = non_finite(number) {
        return name.to_owned();
    }
    let (digits, exponent) = split_exponent(&shortest(number));
    if (-4..6).contains(&exponent) {
        number.to_string()
    } else {
        format!("{digits}e{exponent:+03}")
    }
}

/// Scientific notation with the fewest digits. Of two that are equally close, Go takes the even one, and `{:e}` the upper.
fn shortest(number: f64) -> String {
    let upper = format!("{number:e}");
    let decimals = upper
        .split(['.', 'e'])
        .nth(1)
        .filter(|_| upper.contains('.'))
        .map_or(0, str::len);
    let even = format!("{number:.decimals$e}");
    if even.parse() == Ok(number) {
        even
    } else {
        upper
    }
}

/// Go's names of NaN and the infinities.
pub(crate) fn non_finite(number: f64) -> Option<&'static str> {
    match number {
        f64::INFINITY => Some("+Inf"),
        f64::NEG_INFINITY => Some("-Inf"),
        _ => number.is_nan().then_some("NaN"),
    }
}

/// Splits the output of `{:e}`.
pub(crate) fn split_exponent(scientific: &str) -> (String, i32) {
    let (digits, exponent) = scientific.split_once('e').unwrap_or((scientific, "0"));
    (digits.to_owned(), exponent.parse().unwrap_or(0))
}

/// Go's `strconv.ParseFloat`: a number out of range is an error, and hexadecimal needs an exponent.
pub(crate) fn parse(text: &str) -> Option<f64> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if unsigned.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return text
            .parse()
            .ok()
            .filter(|number: &f64| !number.is_nan() || unsigned == text);
    }
    let number = match unsigned.strip_prefix("0x").or(unsigned.strip_prefix("0X")) {
        Some(digits) => {
            hexadecimal(digits)?.copysign(if text.starts_with('-') { -1.0 } else { 1.0 })
        }
        None => text.parse().ok()?,
    };
    number.is_finite().then_some(number)
}

fn hexadecimal(text: &str) -> Option<f64> {
    let (mantissa, exponent) = text.split_once(['p', 'P'])?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let value = u128::from_str_radix(&digits, 16)
        .ok()
        .filter(|_| !digits.starts_with('+'))?;
    let exponent = exponent
        .parse::<i32>()
        .ok()?
        .checked_sub(4 * i32::try_from(fraction.len()).ok()?)?;
    Some(value as f64 * 2_f64.powi(exponent))
}
