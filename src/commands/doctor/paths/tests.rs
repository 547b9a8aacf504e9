use super::*;

#[test]
fn nodes_with_the_same_finding_share_a_row() {
    let findings = (0..100).map(|number| {
        let finding = match number {
            50 => Finding::new("path-ipv4", Status::Failure, "blocked"),
            _ => Finding::new("path-ipv4", Status::Ok, "fine"),
        };
        (format!("n{number}"), finding)
    });
    let rows = rows(findings.collect());
    assert_eq!(
        Vec::from_iter(rows.iter().map(|it| it.row().join(" "))),
        [
            "path-ipv4 ok n0, n1, n2, n3 and 95 more: fine",
            "path-ipv4 FAILURE n50: blocked"
        ]
    );
}
