//! The real nginx in front of a scenario's backends. Each Service is an upstream, and each key of a Secret is a file.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::listen;
use super::world::World;

pub(super) struct Nginx {
    pub(super) ports: [SocketAddr; 2],
    _process: Child,
}

impl Nginx {
    pub(super) async fn start(world: &World, scenario: &str) -> Option<Self> {
        let directives = |prefix| {
            scenario
                .lines()
                .filter_map(|it| it.strip_prefix(prefix))
                .collect::<String>()
        };
        let (server, http) = (directives("nginx "), directives("nginx-http "));
        let program = std::env::var_os("PINTLE_TEST_NGINX").filter(|_| !server.is_empty())?;
        let ports @ [plain, tls] = [listen().await, listen().await].map(|it| it.1);
        let upstreams: Vec<_> = world
            .endpoints
            .iter()
            .map(|(name, address)| format!("upstream {name} {{ server {address}; }}"))
            .collect();
        let config = format!(
            "daemon off; master_process off; pid pid; error_log stderr emerg; events {{}}
             http {{ access_log off; proxy_http_version 1.1; proxy_buffering off; {} {http}
               server {{ listen {plain}; listen {tls} ssl; ssl_certificate site-tls.crt; ssl_certificate_key site-tls.key; {server} }} }}",
            upstreams.concat()
        );
        std::fs::write(world.directory.path().join("nginx.conf"), config).unwrap();
        let mut command = Command::new(program);
        command
            .args(["-c", "nginx.conf", "-p"])
            .arg(world.directory.path());
        let mut process = command.kill_on_drop(true).spawn().unwrap();
        while TcpStream::connect(tls).await.is_err() {
            assert!(
                process.try_wait().unwrap().is_none(),
                "nginx rejects {server}"
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Some(Self {
            ports,
            _process: process,
        })
    }
}
