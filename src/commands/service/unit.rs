//! The text of the two systemd units.

#[cfg(test)]
mod tests;

use osutil::systemd::syntax::{check_directory, check_program, quote};

/// The unit of `pintle up` or `pintle join`.
pub(super) const MAIN: &str = "pintle.service";
/// The unit that stops remaining pods at shutdown.
pub(super) const PODS: &str = "pintle-pods.service";
/// Marks a unit as Pintle's, and holds its arguments as JSON. systemd ignores keys that start with `X-`.
const MARKER: &str = "X-Pintle-Arguments=";
const HEADER: &str = "# Written by `pintle service install`, which replaces this file. Make changes with `systemctl edit`.";

/// What the units run.
#[derive(Debug)]
pub(super) struct Units<'a> {
    pub(super) program: &'a str,
    pub(super) arguments: &'a [String],
    pub(super) data_dir: &'a str,
}

impl Units<'_> {
    /// The names and texts of the units.
    pub(super) fn render(&self) -> anyhow::Result<[(&'static str, String); 2]> {
        check_program(self.program)?;
        check_directory(self.data_dir)?;
        // Variables are expanded in arguments only.
        let arguments = self
            .arguments
            .iter()
            .map(|word| quote(word).replace('$', "$$"));
        let arguments = arguments.collect::<Vec<_>>().join(" ");
        let (program, data_dir) = (quote(self.program), quote(self.data_dir));
        let json = serde_json::to_string(self.arguments)?;
        let main = format!(
            "{HEADER}
[Unit]
Description=Pintle
Wants=network-online.target {PODS}
After=network-online.target time-sync.target containerd.service crio.service {PODS}
RequiresMountsFor={data_dir}
StartLimitIntervalSec=0
{MARKER}{json}

[Service]
Type=notify
User=root
EnvironmentFile=-/etc/pintle/environment
ExecStart={program} {arguments}
Restart=on-failure
RestartSec=5
# A start waits for the clock, the network, a quorum or a server, however long that takes.
TimeoutStartSec=infinity
# Pods outlive the process.
KillMode=process
OOMPolicy=continue
Delegate=yes
TasksMax=infinity
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
"
        );
        let pods = format!(
            "{HEADER}
[Unit]
Description=Pintle's pods
After=network-online.target containerd.service crio.service
RequiresMountsFor={data_dir}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop={program} service stop-pods
TimeoutStopSec=60
"
        );
        Ok([(MAIN, main), (PODS, pods)])
    }
}

/// The arguments in the text of the main unit; `None` if Pintle has not written it.
pub(super) fn arguments(text: &str) -> Option<Vec<String>> {
    let json = text.lines().find_map(|line| line.strip_prefix(MARKER))?;
    serde_json::from_str(json).ok()
}
