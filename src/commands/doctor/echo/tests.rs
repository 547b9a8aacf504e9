use super::*;

#[tokio::test]
async fn the_search_finds_every_limit() {
    for full in [1280, 1450, 9000, u16::MAX] {
        for limit in (SMALL..1500).chain([full - 1, full]) {
            let path =
                |sizes: Vec<u16>| std::future::ready(sizes.into_iter().rfind(|it| *it <= limit));
            assert_eq!(search(full, path).await, limit.min(full));
        }
    }
}

#[test]
fn a_request_has_its_size_and_checksum() {
    let packet = request(false, 0xffff, 1500);
    assert_eq!(packet.len(), 1480);
    assert_eq!(packet[..8], [8, 0, 0xf2, 0x23, 0xff, 0xff, 0x05, 0xdc]);
    assert_eq!(request(true, 1, 1500).len(), 1460);
}

#[test]
fn only_replies_with_our_id_count() {
    let mut packet = request(true, 7, 1300);
    assert_eq!(replied_size(true, 7, &packet), None);
    packet[0] = 129;
    assert_eq!(replied_size(true, 7, &packet), Some(1300));
    assert_eq!(replied_size(true, 8, &packet), None);
    packet[0] = 0;
    let packet = [vec![0x45; 20], packet].concat();
    assert_eq!(replied_size(false, 7, &packet), Some(1300));
    assert_eq!(replied_size(false, 7, &packet[..27]), None);
}
