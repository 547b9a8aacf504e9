use super::{Units, arguments};

#[test]
fn paths_are_quoted_and_the_arguments_read_back() {
    let given = [
        "up".to_owned(),
        "--config=/etc/a \"b\"/100%$x.yaml".to_owned(),
    ];
    let mut units = Units {
        program: "/opt/my bin%/pintle",
        arguments: &given,
        data_dir: "/srv/50% full",
    };
    let [(_, main), (_, pods)] = units.render().unwrap();
    for line in [
        r#"ExecStart="/opt/my bin%%/pintle" up "--config=/etc/a \"b\"/100%%$$x.yaml""#,
        "After=network-online.target time-sync.target containerd.service crio.service pintle-pods.service",
        "TimeoutStartSec=infinity",
        r#"RequiresMountsFor="/srv/50%% full""#,
    ] {
        assert!(main.lines().any(|found| found == line), "{main}");
    }
    assert!(pods.contains(r#"ExecStop="/opt/my bin%%/pintle" service stop-pods"#));
    assert_eq!(arguments(&main).unwrap(), given);
    assert_eq!(arguments("[Service]\nExecStart=/usr/bin/pintle up\n"), None);
    units.program = "/opt/it's/pintle";
    assert!(units.render().is_err());
}
