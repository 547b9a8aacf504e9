//! Command-line flags of `kube-apiserver`: the subset of Kubernetes' flags that this server accepts.

pub(crate) mod audit;
pub(crate) mod auth;
mod encryption;
pub(crate) mod ignored;
mod production;
mod reconciler;

use std::net::IpAddr;
use std::path::PathBuf;

use clap::builder::RangedU64ValueParser;
use clap::{ArgAction, Parser};

pub(crate) use self::reconciler::Reconciler;

/// The Kubernetes API server validates and stores the objects of a cluster, and serves watches of their changes.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-apiserver", disable_version_flag = true)]
#[non_exhaustive]
pub struct Options {
    /// All other flags.
    #[command(flatten)]
    pub flags: Flags,
    /// Method by which API servers maintain the endpoints of the kubernetes Service
    #[arg(long, default_value = "lease", value_parser = ["lease", "master-count", "none"])]
    pub endpoint_reconciler_type: String,
    /// The number of API servers, for --endpoint-reconciler-type=master-count
    #[arg(long, default_value_t = 1, value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    pub apiserver_count: usize,
    #[command(flatten)]
    pub(crate) production: production::ProductionFlags,
    #[command(flatten)]
    pub(crate) logging: telemetry::log::Logging,
    /// Write status.typeChecking of ValidatingAdmissionPolicies, as Kubernetes' controller manager does
    #[arg(long)]
    pub(crate) type_check_admission_policies: bool,
    /// Whether the nodes enforce NetworkPolicies, so that writing one gets no warning.
    #[arg(skip)]
    pub enforces_network_policy: bool,
    /// Direct writes to a store in the same process.
    #[arg(skip)]
    pub local_txn: Option<crate::storage::route::LocalTxn>,
    /// Revokes the credentials of network clients.
    #[arg(skip)]
    pub revocations: Option<std::sync::Arc<dyn crate::revocation::Revocations>>,
    /// Serves several collections to nodes in one stream.
    #[arg(skip)]
    pub node_feed: Option<std::sync::Arc<dyn crate::node_feed::NodeFeed>>,
    /// Leaves Events out of the watch cache, so that their bucket stays empty.
    #[arg(skip)]
    pub reads_events_from_store: bool,
    /// Keeps the port closed until the watch cache is filled. A refused connection costs microseconds, while each waiting
    /// node costs a handshake and its retries. A server that runs alone must answer `/livez` meanwhile.
    #[arg(skip)]
    pub listens_once_cached: bool,
    /// Whether nodes may open tunnels to their kubelets.
    #[arg(skip)]
    pub accepts_tunnels: bool,
    /// What tells this cluster from its restored copies.
    #[arg(skip)]
    pub instance: Option<crate::instance::Instance>,
    /// External authenticators and authorizers.
    #[command(flatten)]
    pub auth: auth::AuthFlags,
    /// AdmissionConfiguration file with the settings of admission plugins
    #[arg(long)]
    pub admission_control_config_file: Option<PathBuf>,
}

impl Options {
    pub(crate) fn reconciler(&self) -> Reconciler {
        match self.endpoint_reconciler_type.as_str() {
            "master-count" => Reconciler::MasterCount(self.apiserver_count),
            "none" => Reconciler::None,
            _ => Reconciler::Lease,
        }
    }
}

/// The Kubernetes API server validates and stores the objects of a cluster, and serves watches of their changes.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-apiserver", disable_version_flag = true)]
pub struct Flags {
    // Serving
    /// IP address to listen on
    #[arg(long, default_value = "0.0.0.0")]
    pub bind_address: IpAddr,
    /// Port to serve HTTPS on; 0 picks a free port
    #[arg(long, default_value_t = 6443)]
    pub secure_port: u16,
    /// IP address at which the rest of the cluster reaches this server
    #[arg(long)]
    pub advertise_address: Option<IpAddr>,
    /// Directory for the self-signed certificate that is generated when --tls-cert-file is not set
    #[arg(long, default_value = "/var/run/kubernetes")]
    pub cert_dir: PathBuf,
    /// PEM file with the serving certificate
    #[arg(long)]
    pub tls_cert_file: Option<PathBuf>,
    /// PEM file with the private key of --tls-cert-file
    #[arg(long)]
    pub tls_private_key_file: Option<PathBuf>,
    /// Comma-separated TLS 1.2 cipher suites, by their Go names
    #[arg(long, value_delimiter = ',')]
    pub tls_cipher_suites: Vec<String>,
    /// Minimum TLS version: VersionTLS12 or VersionTLS13
    #[arg(long)]
    pub tls_min_version: Option<String>,

    // Store
    /// Comma-separated client URLs of the etcd members
    #[arg(long, value_delimiter = ',')]
    pub etcd_servers: Vec<String>,
    /// CA bundle used to verify etcd's serving certificates
    #[arg(long)]
    pub etcd_cafile: Option<PathBuf>,
    /// Client certificate presented to etcd
    #[arg(long)]
    pub etcd_certfile: Option<PathBuf>,
    /// Private key of --etcd-certfile
    #[arg(long)]
    pub etcd_keyfile: Option<PathBuf>,
    /// Prefix of all keys in etcd
    #[arg(long, default_value = "/registry")]
    pub etcd_prefix: String,
    /// Interval between compactions of etcd's history; 0 disables compaction
    #[arg(long, default_value = "5m0s")]
    pub etcd_compaction_interval: String,
    /// Media type in which objects are stored in etcd
    #[arg(long, default_value = "application/vnd.kubernetes.protobuf")]
    pub storage_media_type: String,
    /// Time for which Events are retained
    #[arg(long, default_value = "1h0m0s")]
    pub event_ttl: String,

    // Authentication
    /// CA bundle used to authenticate client certificates
    #[arg(long)]
    pub client_ca_file: Option<PathBuf>,
    /// CSV file of static bearer tokens, one per line: token,user,uid,"group1,group2"
    #[arg(long)]
    pub token_auth_file: Option<PathBuf>,
    /// Treat requests without credentials as user system:anonymous; always off with --authorization-mode=AlwaysAllow
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub anonymous_auth: bool,
    /// Issuer (iss claim) of service account tokens. Repeatable: all are accepted, and new tokens use the first
    #[arg(long)]
    pub service_account_issuer: Vec<String>,
    /// PEM file with keys that verify service account tokens. Repeatable
    #[arg(long)]
    pub service_account_key_file: Vec<PathBuf>,
    /// PEM file with the private key that signs service account tokens
    #[arg(long)]
    pub service_account_signing_key_file: Option<PathBuf>,
    /// Comma-separated audiences (aud claim) that this server accepts in tokens
    #[arg(long, value_delimiter = ',')]
    pub api_audiences: Vec<String>,
    /// Reject a legacy service account token whose Secret or ServiceAccount no longer exists
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub service_account_lookup: bool,
    /// URL of the JSON Web Key Set to advertise in OIDC discovery
    #[arg(long)]
    pub service_account_jwks_uri: Option<String>,
    /// Extend the lifetime of the tokens projected into pods to one year
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub service_account_extend_token_expiration: bool,
    /// Maximum lifetime of an issued service account token; 0 means no limit
    #[arg(long, default_value = "0s")]
    pub service_account_max_token_expiration: String,
    /// CA bundle used to verify the client certificates of front proxies
    #[arg(long)]
    pub requestheader_client_ca_file: Option<PathBuf>,
    /// Comma-separated common names allowed in a front proxy's certificate; empty allows any
    #[arg(long, value_delimiter = ',')]
    pub requestheader_allowed_names: Vec<String>,
    /// Comma-separated request headers in which a front proxy passes the user name
    #[arg(long, value_delimiter = ',')]
    pub requestheader_username_headers: Vec<String>,
    /// Comma-separated request headers in which a front proxy passes the groups
    #[arg(long, value_delimiter = ',')]
    pub requestheader_group_headers: Vec<String>,
    /// Comma-separated prefixes of the request headers in which a front proxy passes extra user attributes
    #[arg(long, value_delimiter = ',')]
    pub requestheader_extra_headers_prefix: Vec<String>,

    // Authorization
    /// Comma-separated authorizers, consulted in order: Node, RBAC, ABAC, Webhook, AlwaysAllow, AlwaysDeny
    #[arg(long, value_delimiter = ',', default_value = "AlwaysAllow")]
    pub authorization_mode: Vec<String>,

    // Admission
    /// Admission plugins to enable in addition to the defaults; an unimplemented one logs a warning
    #[arg(long, value_delimiter = ',')]
    pub enable_admission_plugins: Vec<String>,
    /// Admission plugins to disable, even if they are enabled by default
    #[arg(long, value_delimiter = ',')]
    pub disable_admission_plugins: Vec<String>,
    /// Allow privileged containers
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub allow_privileged: bool,

    // Services
    /// CIDR from which Service ClusterIPs are allocated, or one CIDR per IP family for dual stack
    #[arg(long, value_delimiter = ',', default_value = "10.0.0.0/24")]
    pub service_cluster_ip_range: Vec<String>,
    /// Inclusive port range from which Service node ports are allocated
    #[arg(long, default_value = "30000-32767")]
    pub service_node_port_range: String,

    // Nodes
    /// Client certificate presented to kubelets
    #[arg(long)]
    pub kubelet_client_certificate: Option<PathBuf>,
    /// Private key of --kubelet-client-certificate
    #[arg(long)]
    pub kubelet_client_key: Option<PathBuf>,
    /// CA bundle used to verify kubelets' serving certificates
    #[arg(long)]
    pub kubelet_certificate_authority: Option<PathBuf>,
    /// Node address types to use when connecting to a kubelet, in order of preference
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "Hostname,InternalDNS,InternalIP,ExternalDNS,ExternalIP"
    )]
    pub kubelet_preferred_address_types: Vec<String>,

    // Miscellaneous
    /// API group versions and resources to enable or disable, as key=value pairs
    #[arg(long, value_delimiter = ',')]
    pub runtime_config: Vec<String>,
    /// Feature gates to enable or disable, as name=true|false pairs
    #[arg(long, value_delimiter = ',')]
    pub feature_gates: Vec<String>,
    /// Maximum number of read-only requests in flight; 0 means no limit
    #[arg(long, default_value_t = 400)]
    pub max_requests_inflight: usize,
    /// Maximum number of mutating requests in flight; 0 means no limit
    #[arg(long, default_value_t = 200)]
    pub max_mutating_requests_inflight: usize,
    /// Seconds for which a pod tolerates a not-ready node, unless it has its own toleration
    #[arg(long, default_value_t = 300)]
    pub default_not_ready_toleration_seconds: i64,
    /// Seconds for which a pod tolerates an unreachable node, unless it has its own toleration
    #[arg(long, default_value_t = 300)]
    pub default_unreachable_toleration_seconds: i64,
    /// Minimum time in seconds before the server closes a watch that sets no timeout
    #[arg(long, default_value_t = 1800)]
    pub min_request_timeout: u64,
    /// Timeout of a request, except for watches and other long-running requests
    #[arg(long, default_value = "1m0s")]
    pub request_timeout: String,
    /// Authenticate the bootstrap tokens that are stored as Secrets in kube-system
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub enable_bootstrap_token_auth: bool,
    /// Client certificate presented to extension API servers
    #[arg(long)]
    pub proxy_client_cert_file: Option<PathBuf>,
    /// Private key of --proxy-client-cert-file
    #[arg(long)]
    pub proxy_client_key_file: Option<PathBuf>,
    /// Connect to an extension API server at its endpoint IPs instead of its Service's ClusterIP
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub enable_aggregator_routing: bool,
    /// Serve profiles at /debug/pprof
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub profiling: bool,
    /// Serve reads from the watch cache
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub watch_cache: bool,
    /// Take shortcuts for frequent writes and for decoding. With false, every object is processed whole
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub short_paths: bool,
    /// Log verbosity; higher values log more
    #[arg(short, long, default_value_t = 0)]
    pub v: u8,
    /// Print the version and exit
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub version: Option<String>,
}
