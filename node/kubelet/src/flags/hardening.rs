//! The kubelet options for hardening: TLS versions and suites, handlers, idle streams and kernel parameters.

use std::path::Path;

use unenforced::Warnings;

use super::File;
use crate::base::config::{Handlers, Hardening};

/// The kernel parameters that Kubernetes expects of a node.
const KERNEL_PARAMETERS: [(&str, &str); 6] = [
    ("vm.overcommit_memory", "1"),
    ("vm.panic_on_oom", "0"),
    ("kernel.panic", "10"),
    ("kernel.panic_on_oops", "1"),
    ("kernel.keys.root_maxkeys", "1000000"),
    ("kernel.keys.root_maxbytes", "25000000"),
];

#[derive(Clone, Debug, Default, clap::Args)]
#[group(id = "hardening")]
pub(crate) struct Flags {
    /// Minimum TLS version of the HTTPS server: VersionTLS12 or VersionTLS13 (default: VersionTLS12)
    #[arg(long, value_name = "VERSION")]
    tls_min_version: Option<String>,
    /// TLS 1.2 cipher suites of the HTTPS server, comma-separated (default: all AEAD suites with ECDHE)
    #[arg(long, value_name = "SUITES", value_delimiter = ',')]
    tls_cipher_suites: Vec<String>,
    /// Close an exec, attach or port-forward stream that carries no byte for this long; 0 for never (default: 0)
    #[arg(long, value_name = "DURATION")]
    streaming_connection_idle_timeout: Option<String>,
    /// Refuse to start unless the kernel parameters have the values that Kubernetes expects (default: false)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    protect_kernel_defaults: Option<bool>,
    /// Open the HTTPS port, which logs, exec and metrics need (default: true)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    enable_server: Option<bool>,
    /// Serve logs, exec, attach and port-forward (default: true)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    enable_debugging_handlers: Option<bool>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("--tls-min-version (tlsMinVersion): unknown TLS version {0:?}")]
    Version(String),
    #[error("--tls-cipher-suites (tlsCipherSuites): {0}")]
    Suite(#[from] tls::Error),
    #[error(
        "--streaming-connection-idle-timeout (streamingConnectionIdleTimeout): invalid duration {0:?}"
    )]
    Timeout(String),
    #[error(
        "--protect-kernel-defaults (protectKernelDefaults): the kernel parameters differ; \
         run `sysctl -w {}`, and add them to a file in /etc/sysctl.d", .0.join(" ")
    )]
    Kernel(Vec<String>),
}

impl Flags {
    /// Merges the flags over the config file, and checks the kernel parameters if `protectKernelDefaults` is set.
    pub(crate) fn resolve(&self, file: &File, warnings: &mut Warnings) -> Result<Hardening, Error> {
        if self
            .protect_kernel_defaults
            .or(file.protect_kernel_defaults)
            == Some(true)
        {
            check_kernel(Path::new("/proc/sys"))?;
        }
        let version = self.tls_min_version.as_ref();
        let version = version.or(file.tls_min_version.as_ref());
        let tls_min_version = match version.map_or("", String::as_str) {
            "" | "VersionTLS12" => None,
            "VersionTLS13" => Some(tls::Version::Tls13),
            old @ ("VersionTLS10" | "VersionTLS11") => {
                let setting = format_args!("--tls-min-version={old}");
                warnings.add(setting, "the oldest version served is TLS 1.2");
                None
            }
            other => return Err(Error::Version(other.to_owned())),
        };
        let suites = match &self.tls_cipher_suites[..] {
            [] => file.tls_cipher_suites.as_deref().unwrap_or_default(),
            given => given,
        };
        for name in suites.iter().filter(|it| tls::is_known_but_not_offered(it)) {
            let setting = format_args!("--tls-cipher-suites={name}");
            warnings.add(setting, "this suite is never offered");
        }
        let timeout = self.streaming_connection_idle_timeout.as_ref();
        let timeout = timeout.or(file.streaming_connection_idle_timeout.as_ref());
        let parse = |text: &String| {
            gocompat::duration::parse_non_negative(text).map_err(|_| Error::Timeout(text.clone()))
        };
        let timeout = timeout.map(parse).transpose()?;
        Ok(Hardening {
            tls_min_version,
            tls_cipher_suites: tls::parse_suites(suites.iter().map(String::as_str))?,
            stream_idle_timeout: timeout.filter(|it| !it.is_zero()),
            handlers: self.handlers(file),
        })
    }

    fn handlers(&self, file: &File) -> Handlers {
        let debugging = self
            .enable_debugging_handlers
            .or(file.enable_debugging_handlers);
        if self.enable_server.or(file.enable_server) == Some(false) {
            Handlers::NoServer
        } else if debugging == Some(false) {
            Handlers::NoDebugging
        } else if file.enable_system_log_handler == Some(false) {
            Handlers::NoSystemLogs
        } else {
            Handlers::All
        }
    }
}

/// A parameter that this kernel lacks, such as those of keyrings, is skipped.
fn check_kernel(sysctls: &Path) -> Result<(), Error> {
    let differs = |(name, expected): &(&str, &str)| match std::fs::read_to_string(
        sysctls.join(name.replace('.', "/")),
    ) {
        Ok(value) => value.trim() != *expected,
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    };
    let mismatches = KERNEL_PARAMETERS.into_iter().filter(differs);
    let mismatches: Vec<String> = mismatches
        .map(|(name, it)| format!("{name}={it}"))
        .collect();
    if mismatches.is_empty() {
        Ok(())
    } else {
        Err(Error::Kernel(mismatches))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_error_names_each_kernel_parameter_that_differs() {
        let sysctls = tempfile::tempdir().unwrap();
        let set = |name: &str, value: &str| {
            let path = sysctls.path().join(name.replace('.', "/"));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{value}\n")).unwrap();
        };
        for (name, value) in KERNEL_PARAMETERS {
            set(name, value);
        }
        check_kernel(sysctls.path()).unwrap();
        set("vm.overcommit_memory", "0");
        set("kernel.panic", "0");
        let error = check_kernel(sysctls.path()).unwrap_err().to_string();
        let remedy = "`sysctl -w vm.overcommit_memory=1 kernel.panic=10`";
        assert!(error.contains(remedy), "{error}");
    }

    #[test]
    fn handlers_are_switched_off_by_the_file_unless_a_flag_keeps_them() {
        let keeping = Flags {
            enable_server: Some(true),
            enable_debugging_handlers: Some(true),
            ..Flags::default()
        };
        for (field, expected, with_flags) in [
            ("enableServer", Handlers::NoServer, Handlers::All),
            (
                "enableDebuggingHandlers",
                Handlers::NoDebugging,
                Handlers::All,
            ),
            (
                "enableSystemLogHandler",
                Handlers::NoSystemLogs,
                Handlers::NoSystemLogs,
            ),
        ] {
            let file: File = serde_json::from_value(serde_json::json!({field: false})).unwrap();
            assert_eq!(Flags::default().handlers(&file), expected);
            assert_eq!(keeping.handlers(&file), with_flags);
        }
    }

    #[test]
    fn flags_override_the_file_and_invalid_values_are_errors() {
        let mut file = File::default();
        file.tls_min_version = Some("VersionTLS13".to_owned());
        file.streaming_connection_idle_timeout = Some("5m".to_owned());
        let mut flags = Flags::default();
        let resolve = |flags: &Flags| flags.resolve(&file, &mut Warnings::default());
        let hardening = resolve(&flags).unwrap();
        assert_eq!(hardening.tls_min_version, Some(tls::Version::Tls13));
        assert_eq!(hardening.stream_idle_timeout.unwrap().as_secs(), 300);
        flags.tls_min_version = Some("VersionTLS12".to_owned());
        flags.streaming_connection_idle_timeout = Some("0".to_owned());
        assert_eq!(resolve(&flags).unwrap(), Hardening::default());
        flags.tls_cipher_suites = vec!["TLS_NONE".to_owned()];
        assert!(matches!(resolve(&flags), Err(Error::Suite(_))));
        flags.tls_min_version = Some("1.3".to_owned());
        assert!(matches!(resolve(&flags), Err(Error::Version(_))));
    }
}
