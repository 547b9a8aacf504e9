use super::*;

fn parse(rest: &str) -> Result<Config, String> {
    let head = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n";
    let loaded = Loaded::parse(format!("{head}{rest}").as_bytes());
    loaded
        .map(|it| it.config)
        .map_err(|error| error.to_string())
}

fn entry<'a>(profile: &'a Profile, name: &str) -> &'a Entry {
    let mut plugins = profile.plugins.iter();
    plugins.find(|entry| entry.plugin.name() == name).unwrap()
}

#[test]
fn an_empty_file_is_the_default() {
    let config = parse("").unwrap();
    assert_eq!(config.profiles.len(), 1);
    assert_eq!(config.profiles[0].name, DEFAULT);
    assert_eq!(entry(&config.profiles[0], "TaintToleration").weight, 3);
}

#[test]
fn profiles_have_their_own_weights_and_plugins() {
    let config = parse(
        "percentageOfNodesToScore: 30
podMaxBackoffSeconds: 20
leaderElection: {leaderElect: false}
profiles:
- schedulerName: one
  plugins:
    score:
      disabled: [{name: '*'}]
      enabled: [{name: NodeResourcesFit, weight: 7}]
    multiPoint:
      disabled: [{name: DefaultPreemption}]
- schedulerName: two
  percentageOfNodesToScore: 100
  pluginConfig:
  - name: NodeResourcesFit
    args: {scoringStrategy: {type: MostAllocated}}
",
    )
    .unwrap();
    assert_eq!(config.elects, Some(false));
    assert_eq!(config.pauses.longest, Duration::from_secs(20));
    let [one, two] = &config.profiles[..] else {
        panic!("two profiles");
    };
    assert_eq!((one.percentage, two.percentage), (30, 100));
    assert_eq!(entry(one, "NodeResourcesFit").weight, 7);
    assert_eq!(entry(one, "ImageLocality").weight, 0);
    assert!(entry(one, "InterPodAffinity").filters);
    assert!(!one.preempts && two.preempts);
    assert!(format!("{:?}", entry(two, "NodeResourcesFit")).contains("MostAllocated"));
}

#[test]
fn unknown_settings_are_rejected_by_name() {
    for (file, expected) in [
        ("extenders: [{urlPrefix: x}]", "extenders are not supported"),
        (
            "profiles: [{plugins: {score: {enabled: [{name: Mine}]}}}]",
            "plugin \"Mine\" does not exist",
        ),
        (
            "profiles: [{pluginConfig: [{name: VolumeBinding, args: {}}]}]",
            "arguments for plugin VolumeBinding are not supported",
        ),
        (
            "profiles: [{}, {}]",
            "profiles: schedulerName: Required value",
        ),
    ] {
        assert_eq!(parse(file).unwrap_err(), expected);
    }
    assert!(parse("unknown: 1").unwrap_err().contains("unknown"));
}

#[test]
fn a_specific_extension_point_overrides_multi_point() {
    let config = parse(
        "profiles:
- plugins:
    multiPoint: {enabled: [{name: NodePorts}], disabled: [{name: NodeName}]}
    filter: {disabled: [{name: NodePorts}], enabled: [{name: NodeName}]}
",
    )
    .unwrap();
    assert!(!entry(&config.profiles[0], "NodePorts").filters);
    assert!(entry(&config.profiles[0], "NodeName").filters);
}

#[test]
fn a_file_is_read_as_kubernetes_reads_it() {
    let elects = "leaderElection: {leaderElect: yes}\n";
    assert_eq!(parse(elects).unwrap().elects, Some(true));
    let saved = "\u{feff}apiVersion: kubescheduler.config.k8s.io/v1\r\nkind: KubeSchedulerConfiguration\r\nprofiles:\r\n";
    assert_eq!(
        Loaded::parse(saved.as_bytes())
            .unwrap()
            .config
            .profiles
            .len(),
        1
    );
    let error = parse("profiles:\n- schedulerName: on\nparallelism: 1").unwrap_err();
    assert!(error.contains("line 4: invalid type: boolean"), "{error}");

    let error = parse(&format!("{elects}profile: []")).unwrap_err();
    assert!(error.contains("unknown field `profile`"), "{error}");
    let error = parse("profiles: []\nprofiles: []").unwrap_err();
    assert!(error.contains("duplicate"), "{error}");
    let error = parse("podMaxBackoffSeconds: long").unwrap_err();
    assert!(error.contains("line 3"), "{error}");
    let plugin = "{name: NodeResourcesFit, args: {scoringStrategy: {type: 1}}}";
    let error = parse(&format!("profiles: [{{pluginConfig: [{plugin}]}}]")).unwrap_err();
    assert!(error.contains("scoringStrategy.type"), "{error}");
}
