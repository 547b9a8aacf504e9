use proto::cri::{ContainerConfig, Signal};

use super::{signal_name, signal_number, stop_signal};

#[test]
fn signals_have_names_and_numbers() {
    for (name, number) in [
        ("SIGTERM", Some(15)),
        ("quit", Some(3)),
        ("9", Some(9)),
        ("SIGRTMIN+3", Some(37)),
        ("SIGRTMAXMINUS1", Some(63)),
        ("", None),
    ] {
        assert_eq!(signal_number(name), number, "{name}");
    }
    assert_eq!(signal_name(37), Signal::Sigrtminplus3);
    assert_eq!(signal_name(63), Signal::Sigrtmaxminus1);
    assert_eq!(signal_name(3), Signal::Sigquit);
}

#[test]
fn the_pods_signal_wins_over_the_images() {
    let config = |signal: Signal| ContainerConfig {
        stop_signal: signal.into(),
        ..ContainerConfig::default()
    };
    assert_eq!(stop_signal(&config(Signal::RuntimeDefault), ""), 15);
    assert_eq!(stop_signal(&config(Signal::RuntimeDefault), "SIGINT"), 2);
    assert_eq!(stop_signal(&config(Signal::Sigusr1), "SIGINT"), 10);
}
