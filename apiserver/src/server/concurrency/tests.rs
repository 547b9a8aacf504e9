use super::*;

#[test]
fn a_list_of_events_takes_seats_for_what_it_may_scan() {
    for (verb, query, stored, expected) in [
        ("list", "", None, 10),
        ("list", "limit=1", None, 1),
        ("list", "", Some(0), 1),
        ("list", "limit=0", Some(250), 3),
        ("list", "fieldSelector=reason=A", Some(40), 1),
        ("list", "limit=500", Some(450_000), 5),
        ("list", "limit=1&fieldSelector=reason=A", Some(450_000), 10),
        ("list", "limit=1&labelSelector=a", Some(450_000), 10),
        ("watch", "limit=1", Some(450_000), 10),
    ] {
        let seats = event_seats(verb, &Query::read(query), stored);
        assert_eq!(seats, expected, "{verb} {query} of {stored:?}");
    }
}
