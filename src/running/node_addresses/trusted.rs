//! The rules for a node's trusted addresses, which other nodes route into the WireGuard tunnel.

use std::collections::BTreeSet;
use std::net::IpAddr;

pub(super) const ANNOTATION: &str = "pintle.io/trusted-addresses";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Denial {
    #[error("{0:?} in {ANNOTATION} is not an InternalIP of this node")]
    NotOwn(String),
    #[error(
        "a node may not change or remove {ANNOTATION}, except to append an address of another IP family"
    )]
    Changed,
}

/// Checks a node's change of the annotation, given its InternalIPs.
pub(super) fn check_change(
    old: Option<&str>,
    new: Option<&str>,
    own: &BTreeSet<IpAddr>,
) -> Result<(), Denial> {
    let parse_own = |value: &str| {
        let address = value.trim().parse::<IpAddr>().ok();
        address
            .filter(|it| own.contains(it))
            .ok_or_else(|| Denial::NotOwn(value.to_owned()))
    };
    let new = new.ok_or(Denial::Changed)?;
    let Some(old) = old else {
        return new.split(',').try_for_each(|it| parse_own(it).map(|_| ()));
    };
    let appended = new.strip_prefix(old).and_then(|it| it.strip_prefix(','));
    let appended = parse_own(appended.ok_or(Denial::Changed)?)?;
    let mut listed = old
        .split(',')
        .filter_map(|it| it.trim().parse::<IpAddr>().ok());
    match listed.any(|it| it.is_ipv4() == appended.is_ipv4()) {
        true => Err(Denial::Changed),
        false => Ok(()),
    }
}
