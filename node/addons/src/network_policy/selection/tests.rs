use super::*;
use crate::network_policy::received::Reader;

const POLICY: &str =
    r#"{"policy":{"metadata":{"name":"p"},"spec":{"podSelector":{"matchLabels":{"a":"b"}}}}}"#;
const ASSIGN: &str = r#"{"assign":["shop",{"db":{"uid":"1","labels":0,"policies":["p"]}}]}"#;
const SYNCED: &str = r#""synced""#;

/// Whether a pod without labels has a policy after a stream of these lines; `None` if that is unknown.
fn is_selected(selections: &mut Selections, uid: &str, lines: &[&str]) -> Option<bool> {
    let mut reader = Reader::default();
    let mut received = None;
    for line in lines {
        reader.read(line.as_bytes(), &mut received).unwrap();
    }
    let mut pods = [Arc::new(PodInfo {
        namespace: "shop".to_owned(),
        name: "db".to_owned(),
        uid: uid.to_owned(),
        ..PodInfo::default()
    })];
    let policies = selections.select(&mut pods, &received.unwrap());
    let is_selected = policies
        .iter()
        .any(|(key, it)| pods[0].is_selected_by(&key.name, it));
    (pods[0].selected_by != SelectedBy::Unknown).then_some(is_selected)
}

#[test]
fn a_pod_keeps_its_policies_until_the_server_assigns_it_others() {
    let selections = &mut Selections::default();
    assert_eq!(is_selected(selections, "1", &[SYNCED]), None);
    assert_eq!(
        is_selected(selections, "1", &[POLICY, ASSIGN, SYNCED]),
        Some(true)
    );
    assert_eq!(is_selected(selections, "1", &[SYNCED]), Some(true));
    let lifted = ASSIGN.replace(r#"["p"]"#, "[]");
    assert_eq!(
        is_selected(selections, "1", &[&lifted, SYNCED]),
        Some(false)
    );
    assert_eq!(is_selected(selections, "2", &[&lifted, SYNCED]), None);
}

#[test]
fn the_assignment_of_an_unknown_policy_ends_the_stream() {
    let error = Reader::default()
        .read(ASSIGN.as_bytes(), &mut None)
        .unwrap_err();
    assert!(error.to_string().contains("shop/p"), "{error}");
}
