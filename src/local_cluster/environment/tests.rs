use super::*;

fn variables(text: &str) -> BTreeMap<String, String> {
    let pairs = text.split(' ').filter_map(|it| it.split_once('='));
    pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

#[test]
fn a_saved_variable_lasts_until_it_is_set_again() {
    for (current, expected) in [
        ("", "HTTPS_PROXY=old no_proxy=a"),
        ("https_proxy=new", "https_proxy=new no_proxy=a"),
        ("HTTPS_PROXY= NO_PROXY=", ""),
    ] {
        let mut saved = variables("HTTPS_PROXY=old no_proxy=a RUST_LOG=debug");
        merge(&mut saved, variables(current));
        assert_eq!(saved, variables(expected), "{current}");
    }
}
