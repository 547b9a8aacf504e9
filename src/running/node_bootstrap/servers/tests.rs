use super::*;

fn list(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}

#[test]
fn servers_that_left_stay_as_fallbacks() {
    let mut known = Known::new(list("name a b"));
    known.learn(&list("b c"));
    assert_eq!(known.urls, list("name b c a"));
    for round in 0..40 {
        known.learn(&[format!("s{round}")]);
    }
    assert_eq!(known.urls.len(), MAX_URLS);
    assert_eq!(known.urls[..2], list("name s39"));
}

#[test]
fn only_a_new_token_of_a_moved_cluster_replaces_the_list() {
    let mut known = Known::new(list("a"));
    known.take_in("first", &list("a b"));
    assert_eq!(known.urls, list("a b"));
    known.take_in("first", &list("x"));
    assert_eq!(known.urls, list("a b"));
    known.take_in("second", &list("x"));
    assert_eq!(known.urls, list("x"));
}
