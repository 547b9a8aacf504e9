//! Flags common to the gateway and the gRPC proxy, and parsers for flag values in Go's syntax.

use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

/// Flags that locate the members of the cluster.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Members {
    /// Members to forward to, as URLs or `host:port`, separated by commas
    #[arg(
        long,
        global = true,
        value_delimiter = ',',
        default_value = "127.0.0.1:2379"
    )]
    pub(crate) endpoints: Vec<String>,
    /// Look up the members in the SRV records of this domain instead of using --endpoints
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub(crate) discovery_srv: String,
    /// Suffix of the SRV service, for a domain with several clusters (`_etcd-client-NAME._tcp`)
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub(crate) discovery_srv_name: String,
    /// Use the members found by --discovery-srv without verifying their TLS certificates
    #[arg(long, global = true, num_args = 0..=1, require_equals = true, default_missing_value = "true", default_value = "false", action = clap::ArgAction::Set)]
    pub(crate) insecure_discovery: bool,
}

/// Reads a duration as Go writes it.
///
/// # Errors
/// Go's message for an invalid duration.
pub(crate) fn duration(text: &str) -> Result<Duration, gocompat::duration::Error> {
    let nanoseconds = gocompat::duration::parse(text)?;
    // Go has negative ones too; here they mean what zero does.
    Ok(Duration::from_nanos(
        u64::try_from(nanoseconds).unwrap_or_default(),
    ))
}

/// Parses a path, which may be empty.
///
/// # Errors
/// Never: clap takes parsers that may fail.
pub(crate) fn path(text: &str) -> Result<PathBuf, Infallible> {
    Ok(PathBuf::from(text))
}
