use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// A client that reads one batch a second for a day.
fn trickle(pressure: Pressure) -> Result<(), TooSlow> {
    let mut patience = Patience::default();
    for _ in 0..86_400 {
        patience.waited(SECOND, pressure)?;
        patience.progressed();
    }
    Ok(())
}

#[test]
fn a_slow_client_is_dropped_only_if_it_holds_space() {
    assert_eq!(trickle(Pressure::None), Ok(()));
    assert_eq!(trickle(Pressure::HoldsSpace), Err(TooSlow::HeldSpace));
    assert_eq!(trickle(Pressure::DiskFull), Err(TooSlow::DiskFull));
}

#[test]
fn a_client_that_reads_nothing_is_dropped() {
    let mut patience = Patience::default();
    assert_eq!(patience.waited(STALL_MAX, Pressure::None), Ok(()));
    assert_eq!(
        patience.waited(SECOND, Pressure::None),
        Err(TooSlow::Stalled)
    );
}
