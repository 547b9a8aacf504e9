//! What `pintle up` and `pintle join` print for the person at the terminal: the next steps, and what Ctrl-C leaves.

use std::io::Write;
use std::path::Path;

use crate::host::{container, shell};
use crate::state::admin_kubeconfig;

/// What precedes the API's URL.
pub(crate) const READY: &str = "Kubernetes is ready at";
/// What precedes the path of the kubeconfig.
pub(crate) const EXPORT: &str = "export KUBECONFIG=";

/// The text that begins with the line that scripts wait for. `resource` is what kubectl is to list first.
pub(crate) fn next_steps(url: &str, data_dir: &Path, resource: &str) -> String {
    let kubeconfig = shell::path(&admin_kubeconfig::path(data_dir));
    let export = format!("{EXPORT}{kubeconfig}");
    let mut text = format!("{READY} {url}\n\n");
    text += &match shell::is_under_sudo() {
        // `KUBECONFIG` is a list.
        _ if kubeconfig.contains(':') => format!(
            "    {}\n    kubectl get {resource}",
            command("kubeconfig --merge", data_dir)
        ),
        // The user's kubectl cannot read root's file.
        true => format!(
            "    {}\n    kubectl get {resource}\n\nIn a root shell, use instead: {export}",
            command("kubeconfig --merge", data_dir)
        ),
        false => format!("    {export}\n    kubectl get {resource}"),
    };
    if which::which("kubectl").is_err() {
        // It asks for sudo itself, and runs kubectl as the user.
        let kubectl = command("kubectl", data_dir);
        let kubectl = kubectl.trim_start_matches("sudo ");
        text += &format!("\n\nIf you have no kubectl, `{kubectl} get {resource}` downloads it.");
    }
    text
}

/// Says, after Ctrl-C, that the node's pods outlive the process.
pub(crate) fn say_that_pods_go_on(data_dir: &Path) {
    // They end with the namespaces of a container or of a rootless node.
    if container::init::is_child() || container::is_rootless() {
        return;
    }
    let down = command("down", data_dir);
    say(&format!(
        "\nPintle is stopping. Pods keep running, and the next start adopts them; `{down}` stops them."
    ));
}

/// A command for this cluster that works in any directory.
fn command(words: &str, data_dir: &Path) -> String {
    let pintle = match shell::is_under_sudo() {
        true => shell::sudo_pintle(),
        false => "pintle".to_owned(),
    };
    let default = Path::new(crate::state::data_dir::DEFAULT).canonicalize();
    match default.is_ok_and(|it| data_dir.canonicalize().is_ok_and(|own| own == it)) {
        true => format!("{pintle} {words}"),
        false => format!("{pintle} {words} --data-dir {}", shell::path(data_dir)),
    }
}

/// Prints a line to stdout, ignoring write errors such as a closed pipe.
pub(crate) fn say(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
