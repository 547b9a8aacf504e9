use super::*;

#[test]
fn values_are_literal_and_may_span_lines() {
    let parsed = parse(b"# it's a=b\n\n  A = '$HOME #\\n' # note\r\nB='x\n\xff'\nC=").unwrap();
    let expected: [(&str, &[u8]); 3] = [("A", b"$HOME #\\n"), ("B", b"x\n\xff"), ("C", b"")];
    let expected = expected.map(|(name, value)| (name.to_owned(), value.to_vec()));
    assert_eq!(parsed, expected.into());
}

#[test]
fn other_forms_are_errors_with_their_line() {
    for entry in [
        "B=b", "B=\"b\"", "B='b''c'", "B='b'$C", "B='b", "='b'", "B\nC='c'",
    ] {
        let parsed = parse(format!("A='a'\n{entry}").as_bytes());
        assert!(
            matches!(parsed, Err(Error::Syntax(2))),
            "{entry}: {parsed:?}"
        );
    }
}

#[test]
fn a_file_is_read_only_from_within_its_volume() {
    let scratch = tempfile::tempdir().unwrap();
    let volume = scratch.path().join("volume");
    std::fs::create_dir(&volume).unwrap();
    std::fs::write(volume.join("inside"), "A='a'").unwrap();
    std::fs::write(scratch.path().join("outside"), "A='secret'").unwrap();
    std::os::unix::fs::symlink("../outside", volume.join("link")).unwrap();
    let volumes = [("v".to_owned(), VolumeLocation::Path(volume))].into();
    let get = |path: &str| {
        EnvFiles::new(&volumes).get(&FileKeySelector {
            key: "A".to_owned(),
            path: path.to_owned(),
            volume_name: "v".to_owned(),
            optional: None,
        })
    };
    assert_eq!(get("inside").unwrap(), Some(b"a".to_vec()));
    assert_eq!(get("absent").unwrap(), None);
    assert!(get("link").is_err());
}

#[test]
fn mutated_files_round_trip() {
    let seeds = [
        "# database\nHOST='db.example'\r\n  PORT = '5432' # default\nEMPTY=\n",
        "MOTD='first line\nsecond = #line'\nMOTD='repeated'",
    ];
    assert!(seeds.iter().all(|it| parse(it.as_bytes()).is_ok()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        if let Ok(variables) = parse(bytes) {
            let mut written = Vec::new();
            for (name, value) in &variables {
                written.extend_from_slice(format!("{name}='").as_bytes());
                written.extend_from_slice(value);
                written.extend_from_slice(b"'\n");
            }
            assert_eq!(parse(&written).unwrap(), variables);
        }
    });
}
