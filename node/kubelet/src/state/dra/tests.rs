use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pluginapi::dra::dra_plugin_server::{DraPlugin, DraPluginServer};
use pluginapi::dra::{
    ClaimsRequest, Device, DeviceHealth, HealthReport, HealthStatus, PrepareResponse,
    PrepareResult, UnprepareResponse, UnprepareResult,
};
use pluginapi::registration::PluginInfo;
use serde_json::json;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status};

use super::*;

#[derive(Default)]
struct Driver {
    calls: Mutex<Vec<&'static str>>,
    is_broken: AtomicBool,
}

impl Driver {
    fn record(&self, call: &'static str) -> String {
        self.calls.lock().push(call);
        let is_broken = self.is_broken.load(Ordering::Relaxed);
        String::from(if is_broken { "overheated" } else { "" })
    }
}

#[tonic::async_trait]
impl DraPlugin for Driver {
    async fn node_prepare_resources(
        &self,
        request: Request<ClaimsRequest>,
    ) -> Result<Response<PrepareResponse>, Status> {
        let devices = ["first/small", "second"].map(|name| Device {
            request_names: vec![name.to_owned()],
            cdi_device_ids: vec![name.to_owned()],
            ..Device::default()
        });
        let result = PrepareResult {
            devices: devices.into(),
            error: self.record("prepare"),
        };
        let claims = [(request.get_ref().claims[0].uid.clone(), result)].into();
        Ok(Response::new(PrepareResponse { claims }))
    }

    async fn node_unprepare_resources(
        &self,
        request: Request<ClaimsRequest>,
    ) -> Result<Response<UnprepareResponse>, Status> {
        let result = UnprepareResult {
            error: self.record("unprepare"),
        };
        let claims = [(request.get_ref().claims[0].uid.clone(), result)].into();
        Ok(Response::new(UnprepareResponse { claims }))
    }
}

fn start() -> (tempfile::TempDir, Arc<Driver>) {
    let (root, driver) = (tempfile::tempdir().unwrap(), Arc::new(Driver::default()));
    let listener = tokio::net::UnixListener::bind(root.path().join("socket")).unwrap();
    let server =
        tonic::transport::Server::builder().add_service(DraPluginServer::from_arc(driver.clone()));
    tokio::spawn(server.serve_with_incoming(UnixListenerStream::new(listener)));
    (root, driver)
}

fn plugin(root: &Path) -> Arc<Plugin> {
    let info = PluginInfo {
        name: "gpu.test".to_owned(),
        supported_versions: vec!["v1.DRAPlugin".to_owned()],
        ..PluginInfo::default()
    };
    Arc::new(Plugin::new(&root.join("socket"), &info).unwrap())
}

fn load(root: &Path, boot_id: &str) -> ClaimManager {
    let manager = ClaimManager::load(root, boot_id);
    manager.drivers.add(plugin(root));
    manager
}

fn pod(uid: &str) -> Pod {
    let mapping =
        json!({"containerName": "extended", "resourceName": "a.test/gpu", "requestName": "second"});
    let pod = json!({
        "metadata": {"namespace": "team", "uid": uid},
        "spec": {
            "resourceClaims": [{"name": "gpu", "resourceClaimName": "shared"}],
            "containers": [
                {"name": "all", "resources": {"claims": [{"name": "gpu"}]}},
                {"name": "one", "resources": {"claims": [{"name": "gpu", "request": "first"}]}},
                {"name": "extended"},
                {"name": "none"},
            ],
        },
        "status": {"extendedResourceClaimStatus": {"resourceClaimName": "shared", "requestMappings": [mapping]}},
    });
    serde_json::from_value(pod).unwrap()
}

async fn acquire(manager: &ClaimManager, claim_uid: &str, uid: &str) -> Result<(), Error> {
    let object = json!({
        "metadata": {"namespace": "team", "name": "shared", "uid": claim_uid},
        "status": {
            "allocation": {"devices": {"results": [{"driver": "gpu.test"}]}},
            "reservedFor": [{"uid": "a"}, {"uid": "b"}],
        },
    });
    manager
        .prepare_claim(Claim::reserved(&object, &pod(uid))?, uid)
        .await
}

#[tokio::test]
async fn a_claim_is_prepared_once_per_boot_and_unprepared_after_its_last_pod() {
    let (root, driver) = start();
    for (boot_id, uid) in [("1", "a"), ("1", "b"), ("2", "a")] {
        acquire(&load(root.path(), boot_id), "x", uid)
            .await
            .unwrap();
    }
    let manager = load(root.path(), "2");
    for (container, expected) in [
        ("all", "first/small second"),
        ("one", "first/small"),
        ("extended", "second"),
        ("none", ""),
    ] {
        let mut devices = Vec::new();
        manager.add_devices(&pod("a"), container, &mut devices);
        let names: Vec<String> = devices.into_iter().map(|it| it.name).collect();
        assert_eq!(names.join(" "), expected);
        let claims = manager.of_container(&pod("a"), container);
        let listed = claims.iter().flat_map(|it| &it.claim_resources);
        let listed: Vec<&str> = listed.map(|it| it.cdi_devices[0].name.as_str()).collect();
        assert_eq!(listed, names);
    }
    manager.unprepare("a").await.unwrap();
    assert_eq!(*driver.calls.lock(), ["prepare", "prepare"]);
    manager.unprepare("b").await.unwrap();
    assert_eq!(*driver.calls.lock(), ["prepare", "prepare", "unprepare"]);
    assert!(!load(root.path(), "2").is_used_by("b"));
}

#[tokio::test]
async fn a_failed_claim_blocks_its_successor_until_it_is_unprepared() {
    let (root, driver) = start();
    let manager = load(root.path(), "1");
    driver.is_broken.store(true, Ordering::Relaxed);
    let error = acquire(&manager, "old", "a").await.unwrap_err();
    assert!(error.to_string().ends_with("overheated"), "{error}");
    manager.unprepare("a").await.unwrap_err();
    driver.is_broken.store(false, Ordering::Relaxed);
    assert!(matches!(
        acquire(&manager, "new", "b").await,
        Err(Error::Replaced(..))
    ));
    manager.unprepare("a").await.unwrap();
    acquire(&manager, "new", "b").await.unwrap();
}

#[tokio::test]
async fn a_pod_without_a_reservation_or_a_driver_holds_nothing() {
    let root = tempfile::tempdir().unwrap();
    let manager = ClaimManager::load(root.path(), "1");
    assert!(matches!(
        acquire(&manager, "x", "c").await,
        Err(Error::NotReserved(_))
    ));
    assert!(matches!(
        acquire(&manager, "x", "a").await,
        Err(Error::NotRegistered(_))
    ));
    assert!(!manager.is_used_by("a"));
}

#[test]
fn slices_expire_only_without_any_instance() {
    let root = tempfile::tempdir().unwrap();
    let restart = || ClaimManager::load(root.path(), "1").drivers;
    let (drivers, old, new) = (restart(), plugin(root.path()), plugin(root.path()));
    drivers.add(old.clone());
    drivers.add(new.clone());
    assert!(Arc::ptr_eq(&drivers.get("gpu.test").unwrap(), &new));
    drivers.remove(&new);
    assert!(drivers.next_expiry().is_none());
    assert!(restart().next_expiry().is_some());
    drivers.remove(&old);
    assert!(drivers.next_expiry().is_some());
}

#[test]
fn health_reports_are_shortened_and_expire() {
    let (mut health, now) = (health::Health::default(), tokio::time::Instant::now());
    let device = DeviceHealth {
        health: HealthStatus::Unhealthy.into(),
        message: "é".repeat(600),
        ..DeviceHealth::default()
    };
    let report = HealthReport {
        devices: vec![device],
    };
    assert!(health.update(report.clone(), now));
    assert!(!health.update(report, now));
    assert_eq!(
        health.of("d", &Device::default()).message.unwrap().len(),
        1023
    );
    assert!(health.update(HealthReport::default(), now + Duration::from_secs(31)));
    assert_eq!(
        health.of("d", &Device::default()).health.unwrap(),
        "Unknown"
    );
}
