//! A store and an API server as separate processes on one machine, beside which tests start further roles.

use std::cell::RefCell;
use std::fs;
use std::time::{Duration, SystemTime};

use harness::machines::{Machine, Network};
use harness::{DEADLINE, Process, output, wait_for, wait_for_ok};

pub(super) const SERVER: &str = "https://127.0.0.1:6443";
/// The age of the certificates, which are valid for a year: the kubelet's is due for renewal.
const AGE: Duration = Duration::from_secs(340 * 24 * 60 * 60);

/// The processes of a machine. Its directory has `pki`, and a kubeconfig `NAME.conf` for each component.
pub(super) struct Plane {
    running: RefCell<Vec<(String, Process)>>,
    pub(super) machine: Machine,
    pub(super) pki: pki::Pki,
}

impl Plane {
    pub(super) fn start(network: &Network) -> Self {
        let machine = network.machine("a", 0);
        let names = pki::Names {
            node: "a".to_owned(),
            host: "a".to_owned(),
            ..pki::Names::default()
        };
        let pki = pki::ensure(
            &machine.directory().join("pki"),
            &names,
            SystemTime::now() - AGE,
        )
        .unwrap();
        fs::create_dir(machine.data_dir()).unwrap();
        for (file, user) in [
            ("pintle-data/admin.kubeconfig", &pki.admin),
            ("admin.conf", &pki.admin),
            ("controller-manager.conf", &pki.controller_manager),
            ("scheduler.conf", &pki.scheduler),
        ] {
            let text = pki::kubeconfig(
                SERVER,
                &pki.ca.cert_pem,
                &user.cert_pem,
                &user.key_pem,
                "user",
            );
            fs::write(machine.directory().join(file), text).unwrap();
        }
        let plane = Self {
            machine,
            pki,
            running: RefCell::default(),
        };
        plane.spawn("etcd --data-dir=etcd");
        plane.spawn(
            "kube-apiserver --etcd-servers=http://127.0.0.1:2379 --authorization-mode=Node,RBAC \
             --client-ca-file=pki/ca.crt --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key \
             --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=pki/sa.pub \
             --service-account-signing-key-file=pki/sa.key --enable-bootstrap-token-auth \
             --disable-admission-plugins=ServiceAccount",
        );
        wait_for_ok("the API server", || {
            for (_, process) in plane.running.borrow_mut().iter_mut() {
                process.assert_running();
            }
            plane.machine.try_kubectl("get --raw /readyz")
        });
        plane
    }

    /// Starts a role; the words of `line` are separated by spaces.
    pub(super) fn spawn(&self, line: &str) {
        let role = line.split(' ').next().unwrap();
        let log = self.machine.directory().join(format!("{role}.log"));
        let mut command = self.machine.command(&self.machine.program);
        let process = Process::start(command.args(line.split_whitespace()), log);
        self.running.borrow_mut().push((role.to_owned(), process));
    }

    /// Kills the oldest process of a role.
    pub(super) fn kill(&self, role: &str) {
        let mut running = self.running.borrow_mut();
        let at = running.iter().position(|(name, _)| name == role).unwrap();
        running.remove(at);
    }

    /// A file of the machine's directory; empty if it is missing.
    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.machine.directory().join(name)).unwrap_or_default()
    }

    /// Repeats a request until the response has this status code and contains all these texts. Returns its body.
    #[track_caller]
    pub(super) fn await_get(
        &self,
        url: &str,
        options: &[&str],
        code: u16,
        texts: &[&str],
    ) -> String {
        let fetch = || {
            let mut curl = self.machine.command("curl");
            curl.args(["--silent", "--insecure", "--write-out", "\n%{http_code}"]);
            let done = output(curl.arg(url).args(options), DEADLINE).unwrap();
            String::from_utf8(done.stdout).unwrap()
        };
        let what = format!("{code} and {texts:?} from {url} {options:?}");
        wait_for(&what, fetch, |body| {
            body.ends_with(&format!("\n{code}")) && texts.iter().all(|text| body.contains(text))
        })
    }
}
