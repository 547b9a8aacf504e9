use super::*;

fn parse(settings: &str) -> (FeatureGates, Vec<String>) {
    let settings: Vec<String> = settings.split(',').map(str::to_owned).collect();
    let mut reasons = Vec::new();
    let gates = FeatureGates::parse(&settings, |_, reason| reasons.push(reason.to_owned()));
    (gates, reasons)
}

#[test]
fn a_default_is_silent() {
    let defaults = GATES.lines().map(|line| {
        let line = line.trim_end_matches(" locked");
        line.replace(' ', "=")
    });
    let (gates, reasons) = parse(&defaults.collect::<Vec<_>>().join(","));
    assert_eq!((gates.0, reasons), (vec![], vec![]));
    assert!(parse("AllAlpha=false,,kube:KMSv1=0").1.is_empty());
}

#[test]
fn the_last_value_of_an_honoured_gate_counts() {
    let (gates, reasons) = parse("WatchList=false,kube:APIServerIdentity=false,WatchList=true");
    assert!(reasons.is_empty());
    assert!(gates.is_enabled("WatchList") && !gates.is_enabled("APIServerIdentity"));
}

#[test]
fn every_other_setting_is_reported() {
    for (setting, reason) in [
        ("Watch=true", "unrecognized feature gate: Watch"),
        ("NFTablesProxyMode=false", "feature is locked to true"),
        ("KMSv1=true", "the feature is not implemented"),
        ("EnvFiles=false", "the feature cannot be switched off"),
        ("AllBeta=true", "every feature keeps its default"),
        ("WatchList", "missing bool value for WatchList"),
        ("WatchList=x", "\"x\" is neither true nor false"),
        ("x:WatchList=true", "component not registered: x"),
    ] {
        assert_eq!(parse(setting).1, [reason]);
    }
}
