use super::*;

#[test]
fn the_first_sync_knows_a_dns_server_whose_follower_has_not_been_polled() {
    let dns = LocalDns {
        cluster_ip: "10.96.0.10".parse().unwrap(),
        udp: "192.0.2.10:40053".parse().unwrap(),
        tcp: "192.0.2.10:41053".parse().unwrap(),
    };
    let source = Source::default();
    let server = watch::Sender::new(Some(dns));

    let _following = source.follow_local_dns(server.subscribe());

    let inputs = source.all().remove(&key_of(local_dns::SERVICE));
    let service = inputs.and_then(|(service, _)| service);
    assert_eq!(service.and_then(|it| it.local_dns), Some(dns));
}
