//! The flags of [`Tuning`], merged over their config fields and validated.

mod eviction;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use api::quantity::Quantity;
use gocompat::duration::parse_non_negative;
use unenforced::Warnings;

use super::{File, Invalid, invalid};
use crate::base::capacity::Capacity;
use crate::base::config::{ImageGc, LogRotation, Tuning};
use crate::base::credential_providers::{self as providers, Provider};
use crate::base::sysctls::Allowlist;

/// Rotated logs are named after the second of their rotation.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, clap::Args)]
#[group(id = "tuning")]
pub(crate) struct Flags {
    #[command(flatten)]
    eviction: eviction::Flags,
    /// Disk usage at which unused images are removed; 100 for never (default: 85)
    #[arg(long, value_name = "PERCENT")]
    image_gc_high_threshold: Option<u8>,
    /// Disk usage at which the removal of unused images stops (default: 80)
    #[arg(long, value_name = "PERCENT")]
    image_gc_low_threshold: Option<u8>,
    /// How long a new image is kept in any case, except under disk pressure (default: 2m)
    #[arg(long, value_name = "DURATION", value_parser = parse_non_negative)]
    minimum_image_ttl_duration: Option<Duration>,
    /// Size at which a container's log is rotated; negative for never (default: 10Mi)
    #[arg(long, value_name = "QUANTITY", allow_hyphen_values = true)]
    container_log_max_size: Option<String>,
    /// Log files that a container keeps, with the current one; at least 2 (default: 5)
    #[arg(long, value_name = "NUMBER")]
    container_log_max_files: Option<usize>,
    /// Namespaced sysctls that pods may set besides the safe ones, comma-separated; a final * matches any rest
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    allowed_unsafe_sysctls: Option<Vec<String>>,
    /// Value for the Node's spec.providerID, if it has none
    #[arg(long, value_name = "ID")]
    provider_id: Option<String>,
    /// With `external`, a new Node is tainted until a cloud controller manager, which owns its addresses, initializes it
    #[arg(long, value_name = "NAME")]
    cloud_provider: Option<String>,
    /// CredentialProviderConfig file, or a directory of them: programs that supply registry credentials
    #[arg(long, value_name = "PATH")]
    image_credential_provider_config: Option<String>,
    /// Directory that holds those programs
    #[arg(long, value_name = "DIR")]
    image_credential_provider_bin_dir: Option<String>,
    /// Obtain and renew the serving certificate by CertificateSigningRequests, which need approval (default: false)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    rotate_server_certificates: Option<bool>,
    /// Limits of a node in a cgroup namespace, such as cpu=2,memory=4Gi; its usage is then that of the root cgroup (default: the whole machine)
    #[arg(long, value_name = "RESOURCES")]
    capacity: Option<Capacity>,
}

impl Flags {
    pub(crate) fn resolve(&self, file: &File, warnings: &mut Warnings) -> Result<Tuning, Invalid> {
        let sysctls = self
            .allowed_unsafe_sysctls
            .as_deref()
            .or(file.allowed_unsafe_sysctls.as_deref());
        let sysctls = Allowlist::new(sysctls.unwrap_or_default());
        let provider_id = self.provider_id.as_ref().or(file.provider_id.as_ref());
        let cloud = self.cloud_provider.as_deref().unwrap_or_default();
        if !matches!(cloud, "" | "external") {
            warnings.add(
                format_args!("--cloud-provider={cloud}"),
                "the only provider is `external`",
            );
        }
        Ok(Tuning {
            capacity: self.capacity.unwrap_or_default(),
            eviction: self.eviction.resolve(file, warnings)?,
            image_gc: self.image_gc(file)?,
            log_rotation: self.log_rotation(file)?,
            sysctls: sysctls.map_err(|error| {
                invalid("--allowed-unsafe-sysctls (allowedUnsafeSysctls)", error)
            })?,
            provider_id: provider_id.filter(|it| !it.is_empty()).cloned(),
            has_cloud_provider: cloud == "external",
            credential_providers: self.credential_providers(warnings)?,
            server_tls_bootstrap: self
                .rotate_server_certificates
                .or(file.server_tls_bootstrap)
                == Some(true),
        })
    }

    fn image_gc(&self, file: &File) -> Result<ImageGc, Invalid> {
        let default = ImageGc::default();
        let high = self
            .image_gc_high_threshold
            .or(file.image_gc_high_threshold_percent);
        let low = self
            .image_gc_low_threshold
            .or(file.image_gc_low_threshold_percent);
        let (high, low) = (
            high.unwrap_or(default.high_percent),
            low.unwrap_or(default.low_percent),
        );
        if high > 100 || high <= low {
            let cause =
                format_args!("{high} must be above the low threshold of {low}, and at most 100");
            return Err(invalid(
                "--image-gc-high-threshold (imageGCHighThresholdPercent)",
                cause,
            ));
        }
        let minimum_age = duration("imageMinimumGCAge", file.image_minimum_gc_age.as_deref())?;
        let minimum_age = self
            .minimum_image_ttl_duration
            .or(minimum_age)
            .unwrap_or(default.minimum_age);
        let maximum_age = duration("imageMaximumGCAge", file.image_maximum_gc_age.as_deref())?;
        if maximum_age.is_some_and(|age| age <= minimum_age) {
            let cause = format_args!("must be above the minimum age of {minimum_age:?}");
            return Err(invalid("imageMaximumGCAge", cause));
        }
        Ok(ImageGc {
            high_percent: high,
            low_percent: low,
            minimum_age,
            maximum_age,
        })
    }

    fn log_rotation(&self, file: &File) -> Result<LogRotation, Invalid> {
        const INTERVAL: &str = "containerLogMonitorInterval";
        let mut rotation = LogRotation::default();
        let size = self
            .container_log_max_size
            .as_ref()
            .or(file.container_log_max_size.as_ref());
        if let Some(text) = size.filter(|it| !it.is_empty()) {
            let size = Quantity::parse(text).map_err(|_| {
                invalid(
                    "--container-log-max-size (containerLogMaxSize)",
                    format_args!("{text:?} is not a quantity"),
                )
            })?;
            rotation.max_size = size.value();
        }
        let files = self
            .container_log_max_files
            .or(file.container_log_max_files);
        rotation.max_files = files.unwrap_or(rotation.max_files);
        if rotation.max_files < 2 {
            return Err(invalid(
                "--container-log-max-files (containerLogMaxFiles)",
                "must be at least 2",
            ));
        }
        let interval = duration(INTERVAL, file.container_log_monitor_interval.as_deref())?;
        rotation.interval = interval.unwrap_or(rotation.interval);
        if rotation.interval < MIN_LOG_INTERVAL {
            return Err(invalid(
                INTERVAL,
                format_args!("must be at least {MIN_LOG_INTERVAL:?}"),
            ));
        }
        Ok(rotation)
    }

    fn credential_providers(&self, warnings: &mut Warnings) -> Result<Vec<Provider>, Invalid> {
        const CONFIG: &str = "--image-credential-provider-config";
        let paths = [
            &self.image_credential_provider_config,
            &self.image_credential_provider_bin_dir,
        ];
        match paths.map(|it| it.as_ref().filter(|it| !it.is_empty()).map(PathBuf::from)) {
            [Some(config), Some(programs)] => providers::load(&config, &programs, warnings)
                .map_err(|error| invalid(CONFIG, error)),
            [Some(_), None] => Err(invalid(CONFIG, "needs --image-credential-provider-bin-dir")),
            [None, Some(_)] => {
                warnings.add(
                    "--image-credential-provider-bin-dir",
                    format_args!("{CONFIG} is not set"),
                );
                Ok(Vec::new())
            }
            [None, None] => Ok(Vec::new()),
        }
    }
}

/// A duration field; `None` if it is unset or zero.
fn duration(field: &'static str, text: Option<&str>) -> Result<Option<Duration>, Invalid> {
    text.map_or(Ok(None), super::file::duration)
        .map_err(|error| invalid(field, error))
}
