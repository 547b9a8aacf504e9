use super::*;

/// Returns the resources that stay enabled out of four, and the warnings.
fn parse(settings: &str) -> (String, Vec<String>) {
    let settings: Vec<String> = settings.split(',').map(str::to_owned).collect();
    let mut reasons = Vec::new();
    let config = RuntimeConfig::parse(&settings, |_, reason| reasons.push(reason.to_owned()));
    let resources = [
        ("", "pods"),
        ("", "nodes"),
        ("batch", "jobs"),
        ("batch", "cronjobs"),
    ];
    let enabled = resources
        .iter()
        .filter(|(group, plural)| config.is_enabled(group, "v1", plural));
    let enabled: Vec<&str> = enabled.map(|(_, plural)| *plural).collect();
    (enabled.join(" "), reasons)
}

#[test]
fn the_most_specific_setting_decides() {
    for (settings, enabled) in [
        ("batch/v1=false", "pods nodes"),
        ("batch/v1/jobs,batch/v1=false", "pods nodes jobs"),
        ("/v1/pods=false", "nodes jobs cronjobs"),
        ("v1/pods=false", "jobs cronjobs"),
        ("api/v1=true,api/all=false", "pods nodes"),
        ("api/ga=true,api/all=false", "pods nodes jobs cronjobs"),
        ("api/beta=false,batch/v1beta1=0", "pods nodes jobs cronjobs"),
    ] {
        assert_eq!(parse(settings), (enabled.to_owned(), vec![]), "{settings}");
    }
}

#[test]
fn a_setting_without_effect_is_reported() {
    for (setting, reason) in [
        ("api/all=true", "alpha and beta"),
        ("resource.k8s.io/v1beta1", "alpha and beta"),
        ("api/all=false", "no API"),
        ("example.com/v1=false", "unknown API group"),
        ("batch/v2=false", "unknown API version"),
        ("batch/v1/Jobs=false", "unknown resource"),
        ("batch=false", "the key"),
        ("batch/v1=no", "the value"),
    ] {
        let (enabled, reasons) = parse(setting);
        assert_eq!(enabled, "pods nodes jobs cronjobs");
        assert!(
            reasons.len() == 1 && reasons[0].contains(reason),
            "{reasons:?}"
        );
    }
}
