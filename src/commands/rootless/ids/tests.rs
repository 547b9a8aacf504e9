use super::*;

#[test]
fn a_users_ranges_are_mapped_one_after_another() {
    let text = "# comment\nann:100000:1000\nanna:200000:65536\n1000:300000:65536\n\
                1000:100000:1000\nann:5:0\nann:x:1\nann:7\n";
    let ranges = subordinate(text, ["ann", "1000"]);
    assert_eq!(
        arguments(&ranges).join(" "),
        "0 100000 1000 1000 300000 65536"
    );
}
