//! An ordinary user with the real sudo. The account exists only in the test's mount namespace.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::machines::result;
use harness::{DEADLINE, netns, output};

/// The user's ID, and that of the user's group.
pub(crate) const ID: u32 = 4321;
pub(crate) const PASSWORD: &str = "rudder";
/// What distributions set.
const DEFAULTS: &str = "Defaults env_reset, use_pty, !fqdn, !syslog, logfile=/etc/sudo.log
Defaults secure_path=\"/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\"
Defaults timestampdir=/etc/sudo-times
root ALL=(ALL:ALL) ALL";

/// The user `you`. Root's home directory is a scratch directory too.
pub(crate) struct User {
    home: PathBuf,
    state_dir: PathBuf,
}

impl User {
    /// Covers `/etc` with a copy in `system` that has the account.
    pub(super) fn create(system: &Path, home: &Path, state_dir: PathBuf) -> Self {
        assert!(netns::is_isolated());
        let user = Self {
            home: home.to_owned(),
            state_dir,
        };
        fs::create_dir_all(user.bin()).unwrap();
        let system = system.display();
        let home = home.display();
        netns::script(&format!(
            "cd {system}
             mkdir root
             tar -C / --exclude='etc/*shadow*' --exclude=etc/ssh --exclude=etc/ssl/private -c etc | tar -x
             sed -i -e '/^root:/c root:x:0:0::{system}/root:/bin/bash' etc/passwd
             echo you:x:{ID}:{ID}::{home}:/bin/bash >> etc/passwd
             echo you:x:{ID}: >> etc/group
             printf '%s:*:::::::\\n' root you > etc/shadow
             echo 127.0.1.1 $(uname -n) >> etc/hosts
             mount --bind etc /etc
             chown -R {ID}:{ID} {home}"
        ))
        .unwrap();
        user.install("pintle", &harness::binary("pintle").unwrap());
        user.install("kubectl", &harness::peers::kubectl().unwrap());
        allow("NOPASSWD: ALL");
        user
    }

    /// The first directory of the user's `PATH`, which sudo does not search.
    pub(crate) fn bin(&self) -> PathBuf {
        self.home.join(".local/bin")
    }

    /// Puts a program into [`Self::bin`], since the checkout may be closed to the user.
    pub(crate) fn install(&self, name: &str, program: &Path) {
        let program = program.canonicalize().unwrap();
        let target = self.bin().join(name);
        if fs::hard_link(&program, &target).is_err() {
            fs::copy(program, target).unwrap();
        }
    }

    /// Makes sudo ask for [`PASSWORD`].
    pub(crate) fn require_password(&self) {
        self.run(&format!("echo you:{PASSWORD} | sudo chpasswd"));
        allow("ALL");
    }

    /// A program that runs as the user, in the home directory and without a terminal.
    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        let path = format!("{}:/usr/local/bin:/usr/bin:/bin", self.bin().display());
        let mut command = Command::new("setsid");
        command.args(["--wait", "setpriv", "--reuid=you", "--regid=you"]);
        command.arg("--init-groups").arg(program.as_ref());
        command.env_clear().current_dir(&self.home);
        command.env("PATH", path).env("HOME", &self.home);
        command.env("USER", "you").env("SHELL", "/bin/bash");
        command.env("PINTLE_CLUSTER_DIR", &self.state_dir);
        command
    }

    /// Runs a bash script up to its first failure. Returns its stdout, or its stderr if it fails.
    pub(crate) fn try_run(&self, script: &str) -> Result<String, String> {
        let mut shell = self.command("bash");
        result(output(shell.args(["-ec", script]), DEADLINE * 2).unwrap())
    }

    pub(crate) fn run(&self, script: &str) -> String {
        let done = self.try_run(script);
        done.unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Asserts that a script fails with a message that has `expected` in it.
    pub(crate) fn refused(&self, script: &str, expected: &str) {
        let error = self.try_run(script).unwrap_err();
        assert!(error.contains(expected), "{script}: {error}");
    }
}

fn allow(commands: &str) {
    let rules = format!("{DEFAULTS}\nyou ALL=(ALL:ALL) {commands}\n");
    fs::write("/etc/sudoers", rules).unwrap();
}
