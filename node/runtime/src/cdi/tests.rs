use serde_json::json;

use super::*;
use crate::spec::{Spec, Variable};

fn write(path: &Path, edits: &Value) {
    let spec = json!({"cdiVersion": "1.0.0", "kind": "a.test/gpu", "devices": [{"name": "0", "containerEdits": edits}]});
    fs::write(path, spec.to_string()).unwrap();
}

fn applied(directories: &[&Path]) -> Result<Spec, Error> {
    let mut spec = Spec::default();
    spec.process.environment = vec![Variable::new("MODE=pod")];
    spec.process.user.name = "7:8".to_owned();
    resolve(&["a.test/gpu=0".to_owned()], directories)?.apply(&mut spec);
    Ok(spec)
}

#[test]
fn a_yaml_spec_edits_the_container() {
    let directory = tempfile::tempdir().unwrap();
    let text = "
cdiVersion: 0.7.0
kind: a.test/gpu
containerEdits: {env: [MODE=common], additionalGids: [0, 44], hooks: null}
devices:
- name: 0
  containerEdits:
    env: [MODE=own]
    deviceNodes: [{path: /dev/zero, permissions: r}]
    mounts:
    - {hostPath: /dev/null, containerPath: /opt/lib/x, options: [ro, nosuid, bind]}
    - {hostPath: tmpfs, type: tmpfs, containerPath: /opt/, options: [size=1m]}
- {name: other, containerEdits: {intelRdt: {}}}
";
    fs::write(directory.path().join("a.yaml"), text).unwrap();
    let spec = applied(&[directory.path()]).unwrap();
    assert_eq!(spec.process.environment, [Variable::new("MODE=own")]);
    assert_eq!(spec.process.user.supplemental, [44]);
    let node = &spec.devices[0];
    assert_eq!(
        (
            node.major,
            node.minor,
            node.uid,
            node.gid,
            node.access.as_str()
        ),
        (1, 5, 7, 8, "r")
    );
    assert_eq!(spec.mounts[0].target, "/opt");
    assert!(spec.mounts[1].read_only && spec.mounts[1].restrictions.nosuid);
}

#[test]
fn a_later_directory_settles_a_conflict() {
    let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    for name in ["a.json", "b.json"] {
        write(&first.path().join(name), &json!({}));
    }
    assert!(matches!(applied(&[first.path()]), Err(Error::Conflict(..))));
    write(&second.path().join("a.json"), &json!({}));
    applied(&[first.path(), second.path()]).unwrap();
}

#[test]
fn broken_files_are_named_only_if_a_device_is_missing() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    fs::write(path.join("cut.json"), "{").unwrap();
    fs::File::create(path.join("huge.yaml"))
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    std::os::unix::fs::symlink("/dev/zero", path.join("special.json")).unwrap();
    let error = applied(&[path]).unwrap_err().to_string();
    for name in ["a.test/gpu=0", "cut.json", "huge.yaml", "special.json"] {
        assert!(error.contains(name), "{error}");
    }
    write(&path.join("good.json"), &json!({}));
    applied(&[path]).unwrap();
}

#[test]
fn bad_edits_are_refused_with_the_cause() {
    let directory = tempfile::tempdir().unwrap();
    for (edits, cause) in [
        (json!({"netDevices": [{}]}), "netDevices"),
        (json!({"env": ["PLAIN"]}), "PLAIN"),
        (json!({"deviceNodes": [{"path": "/dev"}]}), "file type"),
        (json!({"mounts": [{"options": ["idmap"]}]}), "idmap"),
        (json!({"hooks": [{"hookName": "later"}]}), "later"),
        (json!({"additionalGids": vec![1; 5000]}), "at most"),
    ] {
        write(&directory.path().join("a.json"), &edits);
        let error = applied(&[directory.path()]).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
