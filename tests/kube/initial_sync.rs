//! An API server that has not yet read the store.

use harness::{DEADLINE, Signal, eventually};

use crate::cluster::{Api, Cluster, Options};

#[test]
fn a_starting_server_does_not_deny_an_authorized_request() {
    let mut cluster = Cluster::start();
    cluster.store.signal(Signal::STOP).unwrap();
    let api = Api::start(&cluster.store.client_url(), &Options::default());
    let anonymous = api.client(None);
    let requests = [("/version", 200), ("/metrics", 403)].map(|(path, code)| {
        let mut wire = anonymous.connect().unwrap();
        wire.write(&anonymous.request("GET", path, &[], b""))
            .unwrap();
        (wire, code)
    });
    // `system:masters` needs no role.
    assert_eq!(api.admin().get("/version").code, 200);
    cluster.store.signal(Signal::CONT).unwrap();
    for (mut wire, code) in requests {
        assert_eq!(wire.head().unwrap().code, code);
    }
}

#[test]
fn a_server_that_never_reached_its_store_stops_on_sigterm() {
    let store = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", store.local_addr().unwrap());
    let mut api = Api::start(&url, &Options::default());
    api.signal(Signal::TERM);
    assert!(eventually(DEADLINE, || !api.is_running()), "{}", api.log());
}
