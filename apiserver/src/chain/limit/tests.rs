//! Tests of the limits on requests in flight.

use clap::Parser as _;
use http::Method;

use super::{Full, Limits};
use crate::authn::User;
use crate::flags::Flags;

fn limits(flags: &[&str]) -> Limits {
    let flags = ["kube-apiserver"].iter().chain(flags);
    Limits::new(&Flags::try_parse_from(flags).unwrap())
}

#[test]
fn permits_are_released_on_drop() {
    let limits = limits(&[
        "--max-requests-inflight=1",
        "--max-mutating-requests-inflight=1",
    ]);
    let user = User::default();
    let first = limits.enter(&Method::GET, &user).unwrap();
    assert_eq!(limits.enter(&Method::HEAD, &user).unwrap_err(), Full);
    assert!(limits.enter(&Method::POST, &user).is_ok());
    let superuser = User {
        groups: vec!["system:masters".to_owned()],
        ..User::default()
    };
    assert!(limits.enter(&Method::GET, &superuser).unwrap().is_none());
    drop(first);
    assert!(limits.enter(&Method::GET, &user).is_ok());
}

#[test]
fn zero_means_unlimited() {
    let limits = limits(&["--max-requests-inflight=0"]);
    assert!(
        limits
            .enter(&Method::GET, &User::default())
            .unwrap()
            .is_none()
    );
}
