use std::sync::Arc;

use crate::authn::User;
use crate::authz::builtin::{AlwaysAllow, AlwaysDeny};
use crate::authz::{Attributes, Authorizer, Decision, Union};

struct Denies;

impl Authorizer for Denies {
    fn authorize(&self, _: &Attributes<'_>) -> Decision {
        Decision::Deny("never".into())
    }
}

fn decided(union: &Union, groups: &[&str]) -> Decision {
    let user = User {
        groups: groups.iter().map(ToString::to_string).collect(),
        ..User::default()
    };
    union.authorize(&Attributes::of_path(&user, "get", "/"))
}

#[test]
fn first_decision_wins() {
    let union = Union::with_superusers().with("a", Arc::new(AlwaysDeny));
    assert_eq!(
        decided(&union, &[]),
        Decision::NoOpinion("a: Everything is forbidden.".into())
    );
    let union = union.with("b", Arc::new(AlwaysDeny));
    let both = "a: Everything is forbidden.\nb: Everything is forbidden.";
    assert_eq!(decided(&union, &[]), Decision::NoOpinion(both.into()));
    let union = union
        .with("c", Arc::new(Denies))
        .with("d", Arc::new(AlwaysAllow));
    assert_eq!(decided(&union, &["x"]), Decision::Deny("never".into()));
    assert!(decided(&union, &["x", "system:masters"]).is_allowed());
}

#[test]
fn combines_rules_of_all_authorizers() {
    let union = Union::new()
        .with("a", Arc::new(AlwaysDeny))
        .with("b", Arc::new(AlwaysAllow));
    let rules = union.rules(&User::default(), "default");
    assert_eq!(rules.rules.len(), 2);
    assert!(!rules.is_incomplete && rules.error.is_empty());
}
