//! Reading the command line, the way Go's `flag` package does: `-name x`, `--name=x`, `--switch`.

use gocompat::flag::{self, FlagSet};

use super::settings::Settings;
use super::typed::{Config, LogConfig};
use super::value::is_switch;
use super::{Error, Notice, NoticeLevel, environment, file, flags, ignored, quote, validate};

/// The result of parsing the command line.
#[derive(Debug)]
pub struct Parsed {
    /// Messages to log first.
    pub notices: Vec<Notice>,
    /// The logging configuration, as far as it was parsed.
    pub log: LogConfig,
    /// The configuration, or why there is none.
    pub result: Result<Config, Error>,
}

/// Reads the arguments (without the name of the program) and the environment.
#[must_use]
pub fn parse(args: &[String], environment: &[(String, String)]) -> Parsed {
    let mut notices = Vec::new();
    let mut log = LogConfig::default();
    let result = steps(args, environment, &mut notices, &mut log);
    Parsed {
        notices,
        log,
        result,
    }
}

fn steps(
    args: &[String],
    environment: &[(String, String)],
    notices: &mut Vec<Notice>,
    log: &mut LogConfig,
) -> Result<Config, Error> {
    let mut settings = Settings::new();
    let rest = flag::parse(&mut settings, args).map_err(|error| match error {
        flag::Error::Undefined(name) if name == "help" || name == "h" => Error::Help,
        flag::Error::Undefined(ref name) => {
            let hint = successor(name).map(|it| format!("\netcd 3.7 has replaced it by {it}"));
            Error::Usage(format!("{error}{}", hint.unwrap_or_default()))
        }
        error => Error::Usage(error.to_string()),
    })?;
    if let Some(argument) = rest.first() {
        return Err(Error::Invalid(format!(
            "{} is not a valid flag",
            quote(argument)
        )));
    }
    if settings.bool("version") {
        return Err(Error::Version);
    }
    let path = match settings.text("config-file") {
        "" => environment::lookup(environment, "ETCD_CONFIG_FILE")
            .unwrap_or_default()
            .to_owned(),
        path => path.to_owned(),
    };
    if path.is_empty() {
        environment::apply(environment, &mut settings, notices)?;
        if settings.text("discovery-fallback") == "proxy" {
            let why = "v2 proxy is deprecated, and --discovery-fallback can't be configured as";
            return Err(Error::Invalid(format!("{why} {}", quote("proxy"))));
        }
        if settings.is_given("listen-client-urls") && !settings.is_given("advertise-client-urls") {
            settings.clear_urls("advertise-client-urls");
        }
    } else {
        settings = file::read(std::path::Path::new(&path))?;
        let message = "loaded server configuration, other configuration command line flags and \
                       environment variables will be ignored if provided";
        notices.push(Notice::new(NoticeLevel::Info, message, &[("path", &path)]));
    }
    *log = validate::logging(&settings)?;
    validate::check(&settings, notices)?;
    ignored::check(&settings, notices);
    Config::new(settings, log.clone(), notices)
}

/// What has become of an `--experimental` flag of etcd 3.6 or earlier.
fn successor(name: &str) -> Option<String> {
    let gate = match name.strip_prefix("experimental-")? {
        "compact-hash-check-enabled" => "CompactHashCheck",
        "enable-lease-checkpoint" => "LeaseCheckpoint",
        "enable-lease-checkpoint-persist" => "LeaseCheckpointPersist",
        "initial-corrupt-check" => "InitialCorruptCheck",
        "set-member-localaddr" => "SetMemberLocalAddr",
        "stop-grpc-service-on-defrag" => "StopGRPCServiceOnDefrag",
        "txn-mode-write-with-shared-buffer" => "TxnModeWriteWithSharedBuffer",
        rest => {
            let rest = rest.replace("catch-up", "catchup");
            return flags::find(&rest).map(|_| format!("--{rest}"));
        }
    };
    Some(format!("--feature-gates={gate}=true"))
}

impl FlagSet for Settings {
    /// An index into [`flags::ALL`].
    type Flag = usize;
    type Error = super::value::Error;

    fn lookup(&self, name: &[u8]) -> Option<usize> {
        flags::find(str::from_utf8(name).ok()?)
    }

    fn is_bool(&self, flag: usize) -> bool {
        is_switch(flags::ALL[flag].kind)
    }

    fn set(&mut self, flag: usize, value: &[u8]) -> Result<(), Self::Error> {
        let mut text = String::from_utf8_lossy(value).into_owned();
        // As for a server and for age, a second recipient does not replace the first.
        let name = flags::ALL[flag].name;
        if name == "snapshot-recipient" {
            text = [self.list(name), &[text]].concat().join(",");
        }
        self.read(flag, &text)
    }
}
