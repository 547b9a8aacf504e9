//! rsyslog as a log shipper: a DaemonSet follows `/var/log/containers`, and sends the lines to a collector.

use anyhow::Context as _;

use super::expect::becomes;
use super::{App, Namespace, Source};

pub(super) const APP: App = App {
    name: "rsyslog",
    replaces: None,
    sources: &[Source::Debian("/usr/sbin/rsyslogd", "rsyslog")],
    install: |namespace| namespace.install("rsyslog.yaml", &[]),
    check,
};

/// Every line arrives once and in order, in the CRI's format, from a file whose name identifies the container.
fn check(namespace: &Namespace<'_>, round: u16) -> anyhow::Result<()> {
    namespace.start_webs(round, None)?;
    for web in namespace.webs_until(round) {
        let pod = &web.name;
        let id = namespace.get(
            &format!("pod/{pod}"),
            "{.status.containerStatuses[0].containerID}",
        )?;
        let (_, id) = id.split_once("://").context("the container has no ID")?;
        let marker = format!("{pod}-round-{round}");
        let lines: Vec<_> = (1..=20).map(|line| format!("{marker}-{line}")).collect();
        let lines = lines.join("\n");
        namespace.exec(pod, &format!("echo '{lines}' > /proc/1/fd/1"))?;
        let prefix =
            format!("/var/log/containers/{pod}_rsyslog_web-{id}.log [0-9TZ:.+-]* stdout F ");
        let read = format!("grep {marker} /tmp/collected | sed 's|^{prefix}||'");
        becomes(&format!("the log of {pod}"), &lines, || {
            namespace.exec("deployment/collector", &read)
        })?;
    }
    Ok(())
}
