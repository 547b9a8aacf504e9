use super::rewrite_page;
use crate::connect::redirect::rewrite;

fn rewritten(page: &[u8]) -> Vec<u8> {
    rewrite_page(page, |url| rewrite(url, "/p", "10.0.0.1:80", "api:6443"))
}

#[test]
fn only_urls_of_the_backend_change() {
    // `@` marks where the proxy path is inserted.
    for page in [
        r#"<a href="@/x?y=1#z">x</a> <IMG alt='a > b' SRC='@/i.png'/><form method=post action=@/go>"#,
        r#"<a download href = "@/">/x</a><p href="/x"><a title="/x" href="x/y">"#,
        r#"<a href="https://example.com/x"><a href="//example.com/x"><a href="mailto:a/b"><a href="/p/x">"#,
        r#"<!-- <a href="/x"> --><script src="@/s.js">write('<a href="/x">')</SCRIPT><a href="@/y">"#,
        "1 < 2 <a",
        "<a href",
        "<a = =x>",
    ] {
        let result = rewritten(page.replace('@', "").as_bytes());
        assert_eq!(String::from_utf8(result).unwrap(), page.replace('@', "/p"));
    }
}

#[test]
fn a_page_that_is_cut_anywhere_loses_no_byte() {
    let page = b"<a b='/c' d e=f>\xff<!-- g --><script>h</script><img src=\"i\">";
    for end in 0..=page.len() {
        assert_eq!(rewritten(&page[..end]), &page[..end]);
    }
}
