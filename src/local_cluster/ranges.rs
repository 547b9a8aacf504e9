//! The ranges of pods and Services in the flags of a cluster's nodes.

use nftables::Prefix;

pub(super) const SERVICE_FLAG: &str = "--service-cidr";
/// The flags of `up` for ranges that nodes route themselves, and their defaults.
pub(super) const INNER_RANGES: [(&str, &str); 2] = [
    (SERVICE_FLAG, "10.96.0.0/12"),
    ("--cluster-cidr", "10.244.0.0/16"),
];

/// The ranges in the nodes' flags, each with its flag; those of Services first.
pub(crate) fn given_ranges(arguments: &[String]) -> Vec<(&'static str, Prefix)> {
    let ranges = INNER_RANGES.into_iter().flat_map(|(flag, _)| {
        parse_ranges(value_of(arguments, flag).unwrap_or_default()).map(move |it| (flag, it))
    });
    ranges.collect()
}

/// Skips invalid ranges, which `up` reports.
pub(super) fn parse_ranges(list: &str) -> impl Iterator<Item = Prefix> {
    list.split(',').filter_map(|it| it.trim().parse().ok())
}

/// The last value of a flag, given as `--flag=value` or `--flag value`.
pub(super) fn value_of<'a>(arguments: &'a [String], flag: &str) -> Option<&'a str> {
    let at = arguments
        .iter()
        .rposition(|it| it.split('=').next() == Some(flag))?;
    let attached = arguments[at].split_once('=').map(|(_, value)| value);
    attached.or_else(|| arguments.get(at + 1).map(String::as_str))
}
