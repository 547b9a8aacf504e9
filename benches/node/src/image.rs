//! What the pods of the benchmark run.

/// The image of all pods.
pub(crate) const IMAGE: &str = "localhost/busybox:1";
/// The program of the pods that have probes.
pub(crate) const WEB_SERVER: &str = "httpd";
