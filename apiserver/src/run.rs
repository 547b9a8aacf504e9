//! The `kube-apiserver` entry point: parses flags, sets up TLS and storage, serves, and returns an exit code.

mod prefix;
mod production;

use std::ffi::OsString;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use api::version::GIT_VERSION;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};

use crate::admission::Chain;
use crate::admission::tolerations::DefaultTolerationSeconds;
use crate::aggregate::{Aggregation, Trust};
use crate::auth_chain::AuthChain;
use crate::cache::{self, Cache};
use crate::chain::limit::Limits;
use crate::connect::Kubelets;
use crate::controllers::policy_status;
use crate::flags::{Flags, Options, ignored};
use crate::kind::service::Ranges;
use crate::metrics::Metrics;
use crate::serve;
use crate::server::Server;
use crate::shared::Shared;
use crate::storage::{Route, Store, route};
use crate::{aggregate, compaction, go, start};

/// A running server whose bootstrap objects exist.
pub struct Ready {
    /// The address that the server listens on.
    pub address: SocketAddr,
    /// The server, for in-process clients.
    pub server: Arc<Server>,
}

/// The stack size of threads that serve requests. The deepest CRD schemas overflow the default of 2 MiB in a debug
/// build; pages that are never touched cost no memory.
pub const THREAD_STACK: usize = 16 * 1024 * 1024;

/// Why the server failed to start or stopped.
type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Runs the command; the first argument is the name of the program.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (mut options, warnings) = match parse(arguments) {
        Ok(parsed) => parsed,
        Err(error) => {
            let is_help = !error.use_stderr();
            // A failure to print cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::from(!is_help));
        }
    };
    if let Some(wanted) = &options.flags.version
        && wanted != "false"
    {
        let _ = writeln!(std::io::stdout(), "Kubernetes {GIT_VERSION}");
        return ExitCode::SUCCESS;
    }
    // The caller has no access to this server's cache.
    options.reads_events_from_store = true;
    options.logging.apply();
    telemetry::log::init(options.flags.v.max(1));
    warnings.log();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK)
        .enable_all()
        .build();
    let outcome = match runtime {
        Ok(runtime) => runtime.block_on(serve_until_signal(options)),
        Err(error) => Err(error.into()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            telemetry::log::fatal("Error", error);
            ExitCode::FAILURE
        }
    }
}

/// Parses and checks a command line for a program that embeds the server. Starts and logs nothing.
///
/// # Errors
/// A flag is unknown or invalid.
pub fn configure(arguments: Vec<String>) -> Result<(Options, unenforced::Warnings), clap::Error> {
    parse(arguments)
}

/// Checks the admission plugins and their files, which [`configure`] leaves to the start.
///
/// # Errors
/// A plugin is unknown, or its configuration is invalid.
pub fn check_admission(options: &Options) -> Result<(), Failure> {
    let flags = &options.flags;
    let mut config =
        crate::admission::config::Config::read(options.admission_control_config_file.as_deref())?;
    Chain::new(
        &flags.enable_admission_plugins,
        &flags.disable_admission_plugins,
    )?
    .with_config(&mut config)?;
    Ok(())
}

fn parse(
    arguments: Vec<impl Into<OsString> + Clone>,
) -> Result<(Options, unenforced::Warnings), clap::Error> {
    let (options, mut warnings) = unenforced::parse::<Options>(arguments, &ignored::rules())?;
    warn_of_absent_plugins(&options.flags, &mut warnings);
    ignored::check(&options, &mut warnings);
    production::check(&options, &mut warnings);
    Ok((options, warnings))
}

/// Serves until a termination signal arrives.
async fn serve_until_signal(options: Options) -> Result<(), Failure> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let (stop, stopped) = watch::channel(false);
    let route = route::to_servers(&options.flags.etcd_servers, store_tls(&options.flags)?)?;
    let serving = serve_with_plugin(options, None, route, stopped, oneshot::channel().0);
    tokio::pin!(serving);
    tokio::select! {
        ended = &mut serving => return ended,
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    let _ = stop.send(true);
    serving.await
}

/// Serves on a store connection until `stop` turns true. `plugin` runs after the built-in admission plugins, and `ready`
/// is notified once the bootstrap objects exist.
///
/// Without the box, a caller's crate would compile its own copy of the server, with its own optimization.
///
/// # Errors
/// A flag has an unsupported value, a file is unreadable, or the address is in use.
#[inline(never)]
pub fn serve_with_plugin(
    options: Options,
    plugin: Option<Arc<dyn crate::admission::Plugin>>,
    route: Route,
    stop: watch::Receiver<bool>,
    ready: oneshot::Sender<Ready>,
) -> futures::future::BoxFuture<'static, Result<(), Failure>> {
    Box::pin(serve_until_stopped(options, plugin, route, stop, ready))
}

async fn serve_until_stopped(
    mut options: Options,
    plugin: Option<Arc<dyn crate::admission::Plugin>>,
    route: Route,
    stop: watch::Receiver<bool>,
    ready: oneshot::Sender<Ready>,
) -> Result<(), Failure> {
    let reconciler = options.reconciler();
    let type_checks = options.type_check_admission_policies;
    let mut stopped = stop.clone();
    options.flags.etcd_prefix = tokio::select! {
        biased;
        prefix = prefix::resolve(Store::new(route.clone()), &options.flags.etcd_prefix) => prefix,
        _ = stopped.wait_for(|stopped| *stopped) => return Ok(()),
    };
    let metrics = Metrics::default();
    let production = production::Production::new(&mut options, &metrics.table).await?;
    let flags = options.flags;
    let store = Store::measured(route, metrics.store.clone())
        .with_local_txn(options.local_txn)
        .with_encryption(production.encryption);
    let event_ttl = i64::try_from(go::duration(&flags.event_ttl)?.as_secs()).unwrap_or(i64::MAX);
    let interval = go::duration(&flags.etcd_compaction_interval)?;
    let mut cache = Cache::new(store.clone(), &flags.etcd_prefix, event_ttl);
    if options.reads_events_from_store {
        cache = cache.without_events();
    }
    cache.has_short_paths = flags.short_paths;
    let cache = Arc::new(cache);
    let auth_chain = Arc::new(AuthChain::new(&flags, &options.auth, &cache)?);
    let watch_min = Duration::from_secs(flags.min_request_timeout);
    let mut plugin_config =
        crate::admission::config::Config::read(options.admission_control_config_file.as_deref())?;
    let admission = Chain::new(
        &flags.enable_admission_plugins,
        &flags.disable_admission_plugins,
    )?
    .with_config(&mut plugin_config)?
    .with_plugin(plugin)
    .with_privileged(flags.allow_privileged)
    .with_tolerations(DefaultTolerationSeconds {
        not_ready: flags.default_not_ready_toleration_seconds,
        unreachable: flags.default_unreachable_toleration_seconds,
    });
    let trust = Trust::new(&flags, auth_chain.authenticators.front_proxy.as_ref())?;
    let ranges = Ranges::read(
        &flags.service_cluster_ip_range,
        &flags.service_node_port_range,
    )?;
    let mut kubelets = Kubelets::new(&flags, options.accepts_tunnels)?;
    kubelets.instance = options.instance;
    let mut shared = Shared::new(
        auth_chain.clone(),
        admission,
        ranges,
        kubelets,
        Aggregation::new(&flags),
        Limits::new(&flags),
        metrics,
    );
    shared.enforces_network_policy = options.enforces_network_policy;
    shared.has_short_paths = flags.short_paths;
    shared.revocations = options.revocations;
    shared.node_feed = options.node_feed;
    let shared = Arc::new(shared.with_runtime_config(production.runtime_config));
    let auditor = production.filters.auditor.clone();
    plugin_config.finish(&shared.webhooks)?;
    let server = Server::new(cache.clone(), shared, watch_min, stop.clone())
        .with_filters(production.filters)
        .with_request_timeout(go::duration(&flags.request_timeout)?);
    let mut tls = serving_tls(&flags)?;
    tls.suites = tls::parse_suites(flags.tls_cipher_suites.iter().map(String::as_str))?;
    tls.min = tls_min(flags.tls_min_version.as_deref().unwrap_or_default())?;
    let client_cas = [&flags.client_ca_file, &flags.requestheader_client_ca_file];
    let client_cas: Vec<&Path> = client_cas
        .into_iter()
        .filter_map(Option::as_deref)
        .collect();
    let certificate = tls::Server::naming_client_cas(&tls, &client_cas)?;
    let socket = serve::bind(SocketAddr::new(flags.bind_address, flags.secure_port))?;
    let address = socket.local_addr()?;
    // The cache is fed to the end: withdrawing this server's endpoint and the last requests read from it.
    let (stop_reflector, reflector_stopped) = watch::channel(false);
    let reflector = tokio::spawn(cache::run(cache.clone(), reflector_stopped));
    let server = Arc::new(server);
    let following = tokio::spawn(auth_chain.follow(cache.clone(), stop.clone()));
    if options.listens_once_cached {
        let mut stopped = stop.clone();
        tokio::select! {
            () = server.can_serve_nodes() => {}
            _ = stopped.wait_for(|stopped| *stopped) => {}
        }
    }
    let listener = serve::listen(socket)?;
    tracing::info!("Serving securely on {address}");
    let controllers = (&server, &stop);
    let labelling = spawn_controller(
        "legacy token usage",
        controllers,
        crate::controllers::legacy_token_usage::run,
    );
    let crd_controller = spawn_controller("CRDs", controllers, crate::controllers::crd::run);
    let aggregating = spawn_controller("APIServices", controllers, move |server, stop| {
        aggregate::run(server, trust.clone(), stop)
    });
    let publishing = crate::controllers::kubernetes_service::run(
        server.clone(),
        address,
        flags.advertise_address,
        reconciler,
        stop.clone(),
    );
    let publishing = tokio::spawn(publishing);
    let type_checking =
        type_checks.then(|| spawn_controller("policy status", controllers, policy_status::run));
    let looping = tokio::spawn(production.loops.run(server.clone(), stop.clone()));
    let compacting = tokio::spawn(compaction::run(store, interval, stop.clone()));
    let bootstrap = start::run(server.clone(), stop.clone());
    let (shown, mut stopped) = (server.clone(), stop.clone());
    let starting = tokio::spawn(async move {
        let server = shown;
        bootstrap.await;
        tokio::select! {
            biased;
            () = server.shared().crds_loaded() => {}
            _ = stopped.wait_for(|stopped| *stopped) => return,
        }
        // The receiver may have been dropped.
        let _ = ready.send(Ready { address, server });
    });
    serve::serve(listener, Some(certificate), server, stop).await;
    if let Some(auditor) = auditor {
        auditor.flush().await;
    }
    looping.await?;
    publishing.await?;
    stop_reflector.send_replace(true);
    reflector.await?;
    starting.await?;
    compacting.await?;
    following.await?;
    labelling.await?;
    crd_controller.await?;
    aggregating.await?;
    if let Some(task) = type_checking {
        task.await?;
    }
    Ok(())
}

/// Spawns a loop that reads users' objects, and restarts it after a panic.
fn spawn_controller<F: Future<Output = ()> + Send + 'static>(
    name: &'static str,
    (server, stop): (&Arc<Server>, &watch::Receiver<bool>),
    run: impl Fn(Arc<Server>, watch::Receiver<bool>) -> F + Send + 'static,
) -> tokio::task::JoinHandle<()> {
    let (server, stop) = (server.clone(), stop.clone());
    let start = move || run(server.clone(), stop.clone());
    tokio::spawn(faults::restart(name, start))
}

fn store_tls(flags: &Flags) -> Result<Option<tls::Client>, Failure> {
    if !flags
        .etcd_servers
        .iter()
        .any(|server| server.starts_with("https:"))
    {
        return Ok(None);
    }
    let path = |file: &Option<std::path::PathBuf>| file.clone().unwrap_or_default();
    let settings = tls::Settings {
        cert: path(&flags.etcd_certfile),
        key: path(&flags.etcd_keyfile),
        trusted_ca: path(&flags.etcd_cafile),
        ..tls::Settings::default()
    };
    Ok(Some(tls::Client::new(&settings, tls::Trust::Checked)?))
}

fn serving_tls(flags: &Flags) -> Result<tls::Settings, Failure> {
    if let (Some(cert), Some(key)) = (&flags.tls_cert_file, &flags.tls_private_key_file) {
        return Ok(of_files(cert, key));
    }
    let (cert, key) = (
        flags.cert_dir.join("apiserver.crt"),
        flags.cert_dir.join("apiserver.key"),
    );
    if cert.exists() && key.exists() {
        return Ok(of_files(&cert, &key));
    }
    let hosts = [
        "localhost".to_owned(),
        "127.0.0.1".to_owned(),
        flags.bind_address.to_string(),
    ];
    let generated = tls::self_signed::in_directory(&flags.cert_dir, &hosts, 1)?;
    // Scripts expect Kubernetes' file names. Half of someone else's pair is left alone.
    if !cert.exists() && !key.exists() {
        let linked = link(&generated.key, &key).and_then(|()| link(&generated.cert, &cert));
        if let Err(error) = linked {
            tracing::warn!(path = %cert.display(), %error, "failed to link the self-signed certificate");
        }
    }
    Ok(generated)
}

/// Gives a file a second name in its directory. Unlike a copy, that does not outlast the file's renewal.
fn link(file: &Path, name: &Path) -> std::io::Result<()> {
    std::os::unix::fs::symlink(file.file_name().unwrap_or_default(), name)
}

/// Returns the minimum TLS version. Versions before 1.2, which Kubernetes also accepts, are not served.
fn tls_min(name: &str) -> Result<Option<tls::Version>, Failure> {
    match name {
        "" => Ok(None),
        "VersionTLS10" | "VersionTLS11" | "VersionTLS12" => Ok(Some(tls::Version::Tls12)),
        "VersionTLS13" => Ok(Some(tls::Version::Tls13)),
        other => Err(format!("unknown tls version {other:?}").into()),
    }
}

fn of_files(cert: &Path, key: &Path) -> tls::Settings {
    tls::Settings {
        cert: cert.to_owned(),
        key: key.to_owned(),
        ..tls::Settings::default()
    }
}

fn warn_of_absent_plugins(flags: &Flags, warnings: &mut unenforced::Warnings) {
    let (enabled, disabled) = (
        &flags.enable_admission_plugins,
        &flags.disable_admission_plugins,
    );
    // An invalid list stops the server later, with its own error.
    let Ok(chain) = Chain::new(enabled, disabled) else {
        return;
    };
    for name in chain.absent() {
        warnings.add(
            format_args!("--enable-admission-plugins={name}"),
            "the plugin is not implemented, so requests are admitted without it",
        );
    }
}
