//! This machine as a node: `pintle up` in a network of the test's own, with real pods.
//!
//! Takes root, and the Debian packages iproute2, iptables, nftables, procps, curl, busybox-static, containerd, runc,
//! runsc, containernetworking-plugins, slirp4netns, uidmap and e2fsprogs, and a loop device.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod allocator;
mod aslr;
mod daily;
mod feed;
mod heal;
mod host;
mod kubectl;
mod leaks;
mod lesson;
mod readme;
mod rejoin;
mod runtime_class;
mod security;
mod up;
