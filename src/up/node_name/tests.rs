use std::time::SystemTime;

use super::{record, recorded};

#[test]
fn the_name_is_the_recorded_one_or_else_the_certified_one() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path();
    let names = pki::Names {
        node: "certified".to_owned(),
        ..pki::Names::default()
    };
    pki::ensure(&data_dir.join("pki"), &names, SystemTime::now()).unwrap();
    assert_eq!(recorded(data_dir), None);
    std::fs::create_dir(data_dir.join("kubelet")).unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "certified");
    record(data_dir, "recorded").unwrap();
    assert_eq!(recorded(data_dir).unwrap(), "recorded");
}
