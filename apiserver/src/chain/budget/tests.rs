use super::*;

#[test]
fn budget_limits_only_large_bodies() {
    let budget = Budget::default();
    let largest = super::MAX_BODY_BYTES;
    let mut all: Vec<Held> = (0..32).map(|_| budget.held()).collect();
    for held in &mut all {
        held.grow(largest / 2).unwrap();
        held.grow(largest).unwrap();
    }
    let mut late = budget.held();
    late.grow(EXEMPT_BYTES).unwrap();
    assert_eq!(late.grow(EXEMPT_BYTES + 1).unwrap_err().code, 429);
    all.pop();
    late.grow(largest).unwrap();
    drop((late, all));
    assert_eq!(budget.0.all.load(Ordering::Relaxed), 0);
}

#[test]
fn one_list_at_a_time_may_exceed_the_budget() {
    let budget = Budget::default();
    let (mut kept, mut first, mut second) = (budget.held(), budget.held(), budget.held());
    assert!(kept.grow_optional(TOTAL_BYTES / 2));
    assert!(!kept.grow_optional(TOTAL_BYTES / 2 + 1));
    first.grow_required(3 * TOTAL_BYTES).unwrap();
    assert_eq!(
        second.grow_required(EXEMPT_BYTES + 1).unwrap_err().code,
        429
    );
    drop(first);
    second.grow_required(3 * TOTAL_BYTES).unwrap();
    drop((kept, second));
    assert_eq!(budget.0.all.load(Ordering::Relaxed), 0);
}

#[test]
fn one_user_gets_half() {
    let budget = Budget::default();
    let (mut first, mut second) = (budget.held_by("a"), budget.held_by("a"));
    first.grow(TOTAL_BYTES / 2).unwrap();
    assert_eq!(second.grow(EXEMPT_BYTES + 1).unwrap_err().code, 429);
    budget.held().grow(TOTAL_BYTES / 2).unwrap();
    drop(first);
    second.grow(TOTAL_BYTES / 2).unwrap();
}
