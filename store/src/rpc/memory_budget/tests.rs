use super::*;

const MIB: usize = 1 << 20;

#[tokio::test]
async fn large_responses_queue_and_time_out() {
    let budget = MemoryBudget::new(8 * MIB as u64, Duration::from_millis(10));
    // Small ones never wait.
    assert!(budget.take(MIB).await.unwrap().is_none());
    let first = budget.take(2 * MIB).await.unwrap().unwrap();
    let again = first.clone();
    let second = budget.take(2 * MIB).await.unwrap();
    assert!(second.is_some());
    drop(first);
    let rejected = budget.take(2 * MIB).await.unwrap_err();
    assert_eq!(rejected.message(), "etcdserver: too many requests");
    assert!(budget.take(1).await.unwrap().is_none());
    drop(again);
    let third = budget.take(2 * MIB).await.unwrap();
    drop((second, third));
    // A response above the whole budget runs alone.
    let whole = budget.take(100 * MIB).await.unwrap();
    assert!(budget.take(2 * MIB).await.is_err());
    drop(whole);
    assert!(budget.take(2 * MIB).await.is_ok());
}

#[tokio::test]
async fn a_response_beyond_the_memory_limit_is_rejected() {
    let budget = MemoryBudget::of_machine(Duration::ZERO);
    let rejected = budget.take(budget.limit as usize).await.unwrap_err();
    assert!(rejected.message().contains("request fewer keys"));
    assert!(budget.take(2 * MIB).await.is_ok());
}
