//! The text formats of Go's libraries that etcd and Kubernetes expose in flags, objects and error messages.
//!
//! - [`duration`]: `time.ParseDuration` and `Duration.String`.
//! - [`flag`]: the command-line syntax of Go's `flag` package, used by `etcd` and etcdctl's v2 commands.
//! - [`json`]: JSON as `encoding/json` reads it into structs.
//! - [`net`]: the IP address and CIDR notations that Go and Kubernetes accept.
//! - [`pflag`]: the command-line syntax of `spf13/pflag`, used by `etcdctl` and `etcdutl`.
//! - [`quote`]: `%q` (`strconv.Quote`) and `strconv.Unquote`.
//! - [`runtime`]: the architecture names of `GOARCH`.
//! - [`strconv`]: `ParseBool`, `ParseInt` and `ParseUint`.
//! - [`url`]: the syntax and escapes of `net/url`.
//! - `yaml`, with the feature of that name: YAML 1.1 as etcd and Kubernetes read and write it.
//!
//! Error messages equal Go's, because clients and scripts match on them.

pub mod duration;
pub mod flag;
pub mod json;
pub mod net;
pub mod pflag;
pub mod quote;
pub mod runtime;
pub mod strconv;
pub mod url;
#[cfg(feature = "yaml")]
pub mod yaml;
