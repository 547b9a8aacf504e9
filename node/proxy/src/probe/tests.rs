use super::Outcome::{Failed, NotReady, Ready, TimedOut};
use super::*;

#[test]
fn only_servers_worse_than_the_best_are_excluded() {
    for (outcomes, excluded) in [
        (&[Ready, Ready, Ready][..], &[][..]),
        (&[Ready, Failed, TimedOut, NotReady], &[1, 2, 3]),
        // During an election the survivors wait for the store.
        (&[Failed, TimedOut, TimedOut], &[0]),
        (&[NotReady, TimedOut, NotReady], &[1]),
        (&[Failed, Failed], &[]),
        (&[], &[]),
    ] {
        let addresses = (0..).map(|port| SocketAddr::from(([192, 0, 2, 1], port)));
        let outcomes = addresses.zip(outcomes.iter().copied()).collect();
        let ports: Vec<u16> = worse(&outcomes).iter().map(SocketAddr::port).collect();
        assert_eq!(ports, excluded, "{outcomes:?}");
    }
}
