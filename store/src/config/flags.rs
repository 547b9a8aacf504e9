//! Table of all `etcd` flags: name, type, default, help text, and whether the flag has an effect in Pintle.
//!
//! Flag parsing, `ETCD_*` variables, the configuration file, `--help` and the warnings about flags without effect all
//! read this table, so a setting is added in one line.

use super::value::Kind;
use File::{In, Same};
use Status::{NoEffect, Works};

/// Whether a setting is implemented.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// It is implemented.
    Works,
    /// It is accepted and validated, but has no effect, for this reason.
    NoEffect(&'static str),
}

/// The location of a setting in the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum File {
    /// At the top level, under the flag's name.
    Same,
    /// In this section, under this key.
    In(&'static str, &'static str),
    /// Not available in the configuration file.
    None,
}

/// The heading under which `--help` lists a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Group {
    /// Flags of the local member.
    Member,
    /// Bootstrap and cluster flags.
    Clustering,
    /// TLS and HTTP access flags.
    Security,
    /// Authentication flags.
    Auth,
    /// Profiling and metrics flags.
    Monitoring,
    /// Logging flags.
    Logging,
    /// OpenTelemetry flags.
    DistributedTracing,
    /// Flags of optional features.
    Features,
    /// Flags that can lose data.
    UnsafeFeature,
    /// Flags in no other group.
    Other,
}

/// Definition of one flag.
#[derive(Debug, Clone, Copy)]
pub struct Flag {
    /// Its name, as in `--name`.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The text of its default.
    pub default: &'static str,
    /// Its heading in `--help`.
    pub group: Group,
    /// Whether it has an effect in Pintle.
    pub status: Status,
    /// The help text; empty for hidden flags.
    pub help: &'static str,
    /// The location of a setting in the configuration file.
    pub file: File,
}

impl Flag {
    /// The setting's environment variable.
    #[must_use]
    pub fn variable(&self) -> String {
        format!("ETCD_{}", self.name.to_uppercase().replace('-', "_"))
    }
}

const INITIAL_STATES: &[&str] = &["new", "existing"];
const FALLBACKS: &[&str] = &["exit", "proxy"];
const V2_STAGES: &[&str] = &[
    "gone",
    "write-only",
    "write-only-drop-data",
    "write-only-skip-check",
];

const fn row(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    group: Group,
    status: Status,
    help: &'static str,
    file: File,
) -> Flag {
    Flag {
        name,
        kind,
        default,
        group,
        status,
        help,
        file,
    }
}

/// Returns the index of a setting in [`ALL`].
#[must_use]
pub fn find(name: &str) -> Option<usize> {
    ALL.iter().position(|flag| flag.name == name)
}

/// All settings, in the order `--help` lists them.
#[rustfmt::skip] // one line per setting: the table is read by column
pub const ALL: &[Flag] = &[
    row("name", Kind::Text, "default", Group::Member, Works, "Name that identifies this member in --initial-cluster and in member lists.", Same),
    row("data-dir", Kind::Text, "", Group::Member, Works, "Directory for the member's data; defaults to ${name}.etcd.", Same),
    row("archive-dir", Kind::Text, "", Group::Member, Works, "Directory that archives every applied command, for point-in-time restore (not in etcd).", Same),
    row("snapshot-interval", Kind::Duration, "0s", Group::Member, Works, "Time between scheduled snapshots of this member; 0 for none (not in etcd).", Same),
    row("snapshot-dir", Kind::Text, "", Group::Member, Works, "Directory for them; `snapshots` in the data directory if empty (not in etcd).", Same),
    row("snapshot-retention", Kind::Uint, "5", Group::Member, Works, "Number of them to keep, locally and in S3 (not in etcd).", Same),
    row("snapshot-recipient", Kind::List, "", Group::Member, Works, "Comma-separated age public keys to encrypt them to (not in etcd).", Same),
    row("no-snapshot-encryption", Kind::Bool, "false", Group::Member, Works, "Upload them although they are not encrypted (not in etcd).", Same),
    row("s3-bucket", Kind::Text, "", Group::Member, Works, "S3 bucket that also holds them (not in etcd).", Same),
    row("s3-endpoint", Kind::Text, "", Group::Member, Works, "URL of an S3-compatible server; Amazon S3 if empty (not in etcd).", Same),
    row("s3-bucket-lookup-type", Kind::OneOf(&["auto", "dns", "path"]), "auto", Group::Member, Works, "Where requests name the bucket: auto, dns or path (not in etcd).", Same),
    row("s3-prefix", Kind::Text, "", Group::Member, Works, "Folder in the bucket (not in etcd).", Same),
    row("s3-region", Kind::Text, "", Group::Member, Works, "Region of the bucket; $AWS_REGION or us-east-1 if empty (not in etcd).", Same),
    row("s3-ca-file", Kind::Text, "", Group::Member, Works, "PEM file with CAs to trust for S3, besides the system's (not in etcd).", Same),
    row("s3-credentials-file", Kind::Text, "", Group::Member, Works, "File like ~/.aws/credentials; $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY if empty (not in etcd).", Same),
    row("enable-v2", Kind::Bool, "false", Group::Member, Works, "Serve the etcd v2 API, which etcd removed in 3.6 (not in etcd).", Same),
    row("wal-dir", Kind::Text, "", Group::Member, Works, "Directory for the write-ahead log (WAL); defaults to one inside --data-dir.", Same),
    row("snapshot-count", Kind::Uint, "10000", Group::Member, Works, "Write a backend checkpoint after this many committed entries; at 10000 the WAL size decides instead.", Same),
    row("heartbeat-interval", Kind::Uint, "100", Group::Member, Works, "Interval between the leader's Raft heartbeats, in milliseconds.", Same),
    row("election-timeout", Kind::Uint, "1000", Group::Member, Works, "Milliseconds without a heartbeat before a follower starts an election; at least five heartbeat intervals.", Same),
    row("initial-election-tick-advance", Kind::Bool, "true", Group::Member, Works, "Shorten the first election timeout after startup.", Same),
    row("listen-peer-urls", Kind::Urls, "http://localhost:2380", Group::Member, Works, "Comma-separated URLs on which to accept peer connections.", Same),
    row("listen-client-urls", Kind::Urls, "http://localhost:2379", Group::Member, Works, "Comma-separated URLs on which to serve clients: gRPC, and HTTP unless --listen-client-http-urls is set.", Same),
    row("listen-client-http-urls", Kind::Urls, "", Group::Member, Works, "Comma-separated URLs on which to serve HTTP clients, separately from gRPC.", Same),
    row("max-snapshots", Kind::Uint, "5", Group::Member, NoEffect("each checkpoint replaces the previous one"), "Number of snapshot files to keep. Deprecated since 3.6.", Same),
    row("max-wals", Kind::Uint, "5", Group::Member, NoEffect("the WAL is truncated after each checkpoint"), "Number of WAL files to keep.", Same),
    row("memory-mlock", Kind::Bool, "false", Group::Member, Works, "Lock all of the process's memory into RAM, so that it is never swapped out.", Same),
    row("quota-backend-bytes", Kind::Int, "0", Group::Member, Works, "Storage quota in bytes, above which writes are rejected; 0 means 2 GiB, a negative value no limit.", Same),
    row("backend-bbolt-freelist-type", Kind::Text, "map", Group::Member, NoEffect("the backend is not bbolt"), "Data structure for bbolt's freelist: array or map.", Same),
    row("backend-batch-interval", Kind::Duration, "0s", Group::Member, NoEffect("backend writes are batched by checkpoint"), "Longest delay before a backend batch is committed.", Same),
    row("backend-batch-limit", Kind::Int, "0", Group::Member, NoEffect("backend writes are batched by checkpoint"), "Largest number of changes in one backend batch.", Same),
    row("max-txn-ops", Kind::Uint, "128", Group::Member, Works, "Limit on the number of operations in one transaction.", Same),
    row("max-request-bytes", Kind::Uint, "1572864", Group::Member, Works, "Limit on the size of a client request, in bytes.", Same),
    row("max-concurrent-streams", Kind::Uint32, "4294967295", Group::Member, Works, "Limit on concurrent HTTP/2 streams per client connection.", Same),
    row("grpc-keepalive-min-time", Kind::Duration, "5s", Group::Member, NoEffect("clients are not disconnected for frequent pings"), "Shortest interval allowed between a client's keepalive pings.", Same),
    row("grpc-keepalive-interval", Kind::Duration, "2h0m0s", Group::Member, Works, "Interval between keepalive pings to a client; 0 disables them.", Same),
    row("grpc-keepalive-timeout", Kind::Duration, "20s", Group::Member, Works, "Timeout for a client's reply to a keepalive ping; 0 disables pings.", Same),
    row("socket-reuse-port", Kind::Bool, "false", Group::Member, Works, "Set SO_REUSEPORT on listening sockets.", In("socket-options", "reuse-port")),
    row("socket-reuse-address", Kind::Bool, "false", Group::Member, Works, "Set SO_REUSEADDR on listening sockets.", In("socket-options", "reuse-address")),
    row("enable-grpc-gateway", Kind::Bool, "true", Group::Member, Works, "Serve the v3 API as JSON over HTTP under /v3/ (the gRPC gateway).", Same),
    row("raft-read-timeout", Kind::Duration, "5s", Group::Member, Works, "Read timeout of peer connections; at least 5s.", File::None),
    row("raft-write-timeout", Kind::Duration, "5s", Group::Member, Works, "Write timeout of peer connections; at least 5s.", File::None),
    row("feature-gates", Kind::Gates, "", Group::Member, Works, "Feature gates to set, as name=true|false,... The gates are:", Same),
    row("initial-advertise-peer-urls", Kind::Urls, "http://localhost:2380", Group::Clustering, Works, "Comma-separated URLs at which other members reach this one.", Same),
    row("initial-cluster", Kind::Text, "default=http://localhost:2380", Group::Clustering, Works, "Members of a new cluster, as name=peer-url,...", Same),
    row("initial-cluster-state", Kind::OneOf(INITIAL_STATES), "new", Group::Clustering, Works, "new to bootstrap a cluster, existing to join one; ignored on restart.", Same),
    row("initial-cluster-token", Kind::Text, "etcd-cluster", Group::Clustering, Works, "Token that gives clusters bootstrapped with the same URLs different IDs.", Same),
    row("advertise-client-urls", Kind::Urls, "http://localhost:2379", Group::Clustering, Works, "Comma-separated URLs at which clients reach this member, as published in the member list.", Same),
    row("discovery-token", Kind::Text, "", Group::Clustering, Works, "Token that identifies the new cluster at the v3 discovery service.", In("discovery-config", "discovery-token")),
    row("discovery-endpoints", Kind::List, "", Group::Clustering, Works, "Comma-separated gRPC endpoints of the discovery service.", In("discovery-config", "discovery-endpoints")),
    row("discovery-dial-timeout", Kind::Duration, "2s", Group::Clustering, Works, "Timeout for connecting to the discovery service.", In("discovery-config", "discovery-dial-timeout")),
    row("discovery-request-timeout", Kind::Duration, "5s", Group::Clustering, Works, "Timeout for each request to the discovery service.", In("discovery-config", "discovery-request-timeout")),
    row("discovery-keepalive-time", Kind::Duration, "2s", Group::Clustering, Works, "Interval between keepalive pings to the discovery service.", In("discovery-config", "discovery-keepalive-time")),
    row("discovery-keepalive-timeout", Kind::Duration, "6s", Group::Clustering, Works, "Timeout for the discovery service's reply to a keepalive ping.", In("discovery-config", "discovery-keepalive-timeout")),
    row("discovery-insecure-transport", Kind::Bool, "true", Group::Clustering, Works, "Connect to the discovery service without TLS.", File::None),
    row("discovery-insecure-skip-tls-verify", Kind::Bool, "false", Group::Clustering, Works, "Do not verify the discovery service's certificate.", File::None),
    row("discovery-cert", Kind::Text, "", Group::Clustering, Works, "Client certificate file for the discovery service.", File::None),
    row("discovery-key", Kind::Text, "", Group::Clustering, Works, "Private key file for --discovery-cert.", File::None),
    row("discovery-cacert", Kind::Text, "", Group::Clustering, Works, "CA bundle that verifies the discovery service's certificate.", File::None),
    row("discovery-user", Kind::Text, "", Group::Clustering, Works, "User for the discovery service, as name[:password].", File::None),
    row("discovery-password", Kind::Text, "", Group::Clustering, Works, "Password for --discovery-user.", File::None),
    row("discovery-fallback", Kind::OneOf(FALLBACKS), "exit", Group::Clustering, NoEffect("a failed discovery always exits"), "Action when discovery fails; only exit is supported.", File::None),
    row("discovery-srv", Kind::Text, "", Group::Clustering, Works, "DNS domain whose SRV records list the initial members.", Same),
    row("discovery-srv-name", Kind::Text, "", Group::Clustering, Works, "Suffix appended to the service name in SRV lookups.", Same),
    row("strict-reconfig-check", Kind::Bool, "true", Group::Clustering, Works, "Reject membership changes that would leave the cluster without a quorum.", Same),
    row("pre-vote", Kind::Bool, "true", Group::Clustering, Works, "Run Raft's pre-vote phase, so that a rejoining member does not disrupt the leader.", Same),
    row("auto-compaction-retention", Kind::Text, "0", Group::Clustering, Works, "History that auto compaction keeps: a duration (bare numbers are hours) or a number of revisions; 0 keeps all.", Same),
    row("auto-compaction-mode", Kind::Text, "periodic", Group::Clustering, Works, "Unit of --auto-compaction-retention: periodic for time, revision for revisions.", Same),
    row("v2-deprecation", Kind::SomeOf(V2_STAGES), "write-only", Group::Clustering, NoEffect("the default is enforced"), "Deprecation stage of the v2 store. The flag is itself deprecated.", Same),
    row("cert-file", Kind::Text, "", Group::Security, Works, "TLS certificate file served to clients.", In("client-transport-security", "cert-file")),
    row("key-file", Kind::Text, "", Group::Security, Works, "Private key file for --cert-file.", In("client-transport-security", "key-file")),
    row("client-cert-auth", Kind::Bool, "false", Group::Security, Works, "Require clients to present a certificate signed by --trusted-ca-file.", In("client-transport-security", "client-cert-auth")),
    row("client-cert-file", Kind::Text, "", Group::Security, Works, "Certificate file that this member presents when it acts as a client.", In("client-transport-security", "client-cert-file")),
    row("client-key-file", Kind::Text, "", Group::Security, Works, "Private key file for --client-cert-file.", In("client-transport-security", "client-key-file")),
    row("client-crl-file", Kind::Text, "", Group::Security, Works, "Certificate revocation list (CRL) file for client certificates.", Same),
    row("client-cert-allowed-hostname", Kind::List, "", Group::Security, Works, "Comma-separated hostnames, one of which a client certificate must be valid for.", In("client-transport-security", "allowed-hostname")),
    row("trusted-ca-file", Kind::Text, "", Group::Security, Works, "CA bundle that verifies client certificates.", In("client-transport-security", "trusted-ca-file")),
    row("auto-tls", Kind::Bool, "false", Group::Security, Works, "Generate a self-signed certificate for client connections.", In("client-transport-security", "auto-tls")),
    row("peer-cert-file", Kind::Text, "", Group::Security, Works, "TLS certificate file served to peers.", In("peer-transport-security", "cert-file")),
    row("peer-key-file", Kind::Text, "", Group::Security, Works, "Private key file for --peer-cert-file.", In("peer-transport-security", "key-file")),
    row("peer-client-cert-auth", Kind::Bool, "false", Group::Security, Works, "Require peers to present a certificate signed by --peer-trusted-ca-file.", In("peer-transport-security", "client-cert-auth")),
    row("peer-client-cert-file", Kind::Text, "", Group::Security, Works, "Certificate file presented when connecting to peers.", In("peer-transport-security", "client-cert-file")),
    row("peer-client-key-file", Kind::Text, "", Group::Security, Works, "Private key file for --peer-client-cert-file.", In("peer-transport-security", "client-key-file")),
    row("peer-trusted-ca-file", Kind::Text, "", Group::Security, Works, "CA bundle that verifies peer certificates.", In("peer-transport-security", "trusted-ca-file")),
    row("peer-cert-allowed-cn", Kind::List, "", Group::Security, Works, "Comma-separated common names (CN), one of which a peer certificate must have.", In("peer-transport-security", "allowed-cn")),
    row("peer-cert-allowed-hostname", Kind::List, "", Group::Security, Works, "Comma-separated hostnames, one of which a peer certificate must be valid for.", In("peer-transport-security", "allowed-hostname")),
    row("peer-auto-tls", Kind::Bool, "false", Group::Security, Works, "Generate a self-signed certificate for peer connections.", In("peer-transport-security", "auto-tls")),
    row("self-signed-cert-validity", Kind::Uint, "1", Group::Security, Works, "Validity in years of certificates generated by --auto-tls and --peer-auto-tls.", Same),
    row("peer-crl-file", Kind::Text, "", Group::Security, Works, "Certificate revocation list (CRL) file for peer certificates.", Same),
    row("cipher-suites", Kind::List, "", Group::Security, Works, "Comma-separated TLS cipher suites to offer.", Same),
    row("cors", Kind::Origins, "", Group::Security, Works, "Comma-separated origins whose web pages may use the store; * lets every page read and write it.", Same),
    row("host-whitelist", Kind::List, "", Group::Security, Works, "Comma-separated Host headers accepted over HTTP; * allows DNS rebinding. If empty, only browsers are limited: to IP addresses, localhost and advertised names.", Same),
    row("tls-min-version", Kind::Text, "TLS1.2", Group::Security, Works, "Lowest TLS version to accept: TLS1.2 or TLS1.3.", Same),
    row("tls-max-version", Kind::Text, "", Group::Security, Works, "Highest TLS version to accept: TLS1.2 or TLS1.3.", Same),
    row("auth-token", Kind::Text, "simple", Group::Auth, Works, "Type of auth token: simple, or jwt followed by its options.", Same),
    row("bcrypt-cost", Kind::Uint, "10", Group::Auth, Works, "bcrypt cost factor for password hashes, from 4 to 31.", Same),
    row("auth-token-ttl", Kind::Uint, "300", Group::Auth, Works, "Seconds after which an unused simple token expires.", Same),
    row("enable-pprof", Kind::Bool, "false", Group::Monitoring, NoEffect("Go's pprof is not available, and the path returns 404"), "Serve profiles at /debug/pprof/.", Same),
    row("metrics", Kind::Text, "basic", Group::Monitoring, Works, "Metrics detail: basic, or extensive to add gRPC latency histograms.", Same),
    row("listen-metrics-urls", Kind::Urls, "", Group::Monitoring, Works, "Additional URLs on which to serve /metrics, /health, /livez and /readyz.", Same),
    row("logger", Kind::Text, "zap", Group::Logging, Works, "Logger implementation; only zap is accepted.", Same),
    row("log-outputs", Kind::List, "default", Group::Logging, Works, "Comma-separated log destinations: default, stderr, stdout or file paths.", Same),
    row("log-level", Kind::Text, "info", Group::Logging, Works, "Minimum log level: debug, info, warn, error, panic or fatal.", Same),
    row("log-format", Kind::Text, "json", Group::Logging, Works, "Format of log lines: json or console.", Same),
    row("audit-log-path", Kind::Text, "", Group::Logging, Works, "File that gets a JSON line for each write and administrative call (not in etcd).", Same),
    row("audit-log-rotation-config-json", Kind::Text, "{\"maxsize\": 100, \"maxbackups\": 10}", Group::Logging, Works, "Its rotation, in the form of --log-rotation-config-json (not in etcd).", Same),
    row("enable-log-rotation", Kind::Bool, "false", Group::Logging, Works, "Rotate the log file named in --log-outputs.", Same),
    row("log-rotation-config-json", Kind::Text, "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}", Group::Logging, Works, "Log rotation settings as JSON; maxsize is in megabytes and maxage in days.", Same),
    row("warning-unary-request-duration", Kind::Duration, "300ms", Group::Logging, Works, "Log a warning for unary requests that take longer than this.", Same),
    row("enable-distributed-tracing", Kind::Bool, "false", Group::DistributedTracing, Works, "Export OpenTelemetry spans to an OTLP collector.", Same),
    row("distributed-tracing-address", Kind::Text, "localhost:4317", Group::DistributedTracing, Works, "Address of the OTLP collector, as host:port.", Same),
    row("distributed-tracing-service-name", Kind::Text, "etcd", Group::DistributedTracing, Works, "Service name reported in spans.", Same),
    row("distributed-tracing-instance-id", Kind::Text, "", Group::DistributedTracing, Works, "Service instance ID reported in spans; should differ for each member.", Same),
    row("distributed-tracing-sampling-rate", Kind::Int, "0", Group::DistributedTracing, Works, "Number of requests per million to trace.", Same),
    row("corrupt-check-time", Kind::Duration, "0s", Group::Features, Works, "Interval between the leader's corruption checks, which compare the members' hashes; 0 disables them.", Same),
    row("compact-hash-check-time", Kind::Duration, "1m0s", Group::Features, Works, "Interval between comparisons of the members' compaction hashes; needs the CompactHashCheck feature gate.", Same),
    row("compaction-batch-limit", Kind::Int, "1000", Group::Features, NoEffect("compaction sizes its own batches and runs them between writes"), "Largest number of revisions removed in one compaction batch.", Same),
    row("peer-skip-client-san-verification", Kind::Bool, "false", Group::Features, Works, "Do not check the subject alternative names (SAN) of peers' client certificates.", In("peer-transport-security", "skip-client-san-verification")),
    row("watch-progress-notify-interval", Kind::Duration, "0s", Group::Features, Works, "Interval between watch progress notifications; 0 means ten minutes.", Same),
    row("warning-apply-duration", Kind::Duration, "100ms", Group::Features, Works, "Log a warning when applying an entry takes longer than this.", Same),
    row("bootstrap-defrag-threshold-megabytes", Kind::Uint, "0", Group::Features, NoEffect("space is reclaimed without defragmentation"), "Defragment at startup if that frees at least this many megabytes.", Same),
    row("max-learners", Kind::Int, "1", Group::Features, Works, "Limit on the number of learners in the cluster.", Same),
    row("compaction-sleep-interval", Kind::Duration, "0s", Group::Features, NoEffect("compaction sizes its own batches and runs them between writes"), "Delay between two compaction batches.", Same),
    row("downgrade-check-time", Kind::Duration, "5s", Group::Features, NoEffect("no member ever runs an older release, so a downgrade never completes by itself"), "Interval between checks whether a downgrade has completed.", Same),
    row("snapshot-catchup-entries", Kind::Uint, "5000", Group::Features, Works, "Number of Raft entries kept before a checkpoint, so that slow followers need no snapshot.", Same),
    row("force-new-cluster", Kind::Bool, "false", Group::UnsafeFeature, Works, "Keep this member's data and remove all other members, forming a single-member cluster.", Same),
    row("unsafe-no-fsync", Kind::Bool, "false", Group::UnsafeFeature, Works, "Acknowledge writes without fsync; a crash can lose data.", Same),
    row("config-file", Kind::Text, "", Group::Other, Works, "YAML or JSON configuration file; if set, other flags and environment variables are ignored.", File::None),
    row("version", Kind::Bool, "false", Group::Other, Works, "Print the version and exit.", File::None),
    row("cluster-active-size", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("cluster-remove-delay", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("cluster-sync-interval", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("config", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("force", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("max-result-buffer", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("max-retry-attempts", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("peer-heartbeat-interval", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("peer-election-timeout", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("retry-interval", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("snapshot", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("v", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("vv", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("test.coverprofile", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
    row("test.outputdir", Kind::Ignored, "", Group::Other, NoEffect("obsolete in etcd"), "", File::None),
];

impl Group {
    /// Returns the group's heading in `--help`.
    #[must_use]
    pub(crate) fn title(self) -> &'static str {
        match self {
            Group::Member => "Member",
            Group::Clustering => "Clustering",
            Group::Security => "Security",
            Group::Auth => "Auth",
            Group::Monitoring => "Profiling and Monitoring",
            Group::Logging => "Logging",
            Group::DistributedTracing => "Distributed tracing",
            Group::Features => "Features",
            Group::UnsafeFeature => "Unsafe feature",
            Group::Other => "Other",
        }
    }
}
