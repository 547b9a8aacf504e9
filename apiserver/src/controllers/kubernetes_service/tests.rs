use super::*;

fn ips(hosts: &[u8]) -> BTreeSet<IpAddr> {
    hosts.iter().map(|host| ip(*host)).collect()
}

fn ip(host: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, host])
}

#[test]
fn master_count_evicts_the_addresses_after_its_own() {
    assert_eq!(limit(ips(&[]), ip(2), 3), ips(&[2]));
    assert_eq!(limit(ips(&[1, 3]), ip(2), 1), ips(&[2]));
    assert_eq!(limit(ips(&[1, 2, 3]), ip(2), 3), ips(&[1, 2, 3]));
    assert_eq!(limit(ips(&[1, 3, 4]), ip(2), 3), ips(&[1, 2, 4]));
    assert_eq!(limit(ips(&[1, 2, 3]), ip(4), 2), ips(&[3, 4]));
}
