//! Tips for command lines that are spelled as for kind, k3d, minikube or kubectl.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

/// The words with which a command line begins, and Pintle's command. The first match counts.
const COMMANDS: [(&str, &str); 20] = [
    ("create cluster", "cluster create NAME"),
    ("start", "cluster create NAME"),
    ("stop", "cluster stop NAME"),
    ("delete", "cluster delete NAME"),
    ("get clusters", "cluster list"),
    ("profile list", "cluster list"),
    ("get kubeconfig", "cluster kubeconfig NAME"),
    ("kubeconfig get", "cluster kubeconfig NAME"),
    ("export kubeconfig", "cluster kubeconfig NAME --merge"),
    ("kubeconfig merge", "cluster kubeconfig NAME --merge"),
    ("export logs", "cluster logs NAME NODE"),
    ("load", "cluster load NAME IMAGE"),
    ("image load", "cluster load NAME IMAGE"),
    ("node create", "cluster node add NAME"),
    ("node add", "cluster node add NAME"),
    ("node delete", "cluster node remove NAME NODE"),
    ("node list", "cluster node list NAME"),
    ("registry create", "cluster create NAME --registry"),
    ("get", "kubectl get KIND"),
    ("apply", "kubectl apply -f FILE"),
];

/// The same for a flag that follows those words.
const FLAGS: [(&str, &str, &str); 13] = [
    (
        "cluster create",
        "--workers",
        "cluster create NAME --nodes 2",
    ),
    (
        "cluster create",
        "--agents",
        "cluster create NAME --nodes 2",
    ),
    ("cluster create", "-a", "cluster create NAME --nodes 2"),
    ("cluster create", "-s", "cluster create NAME --servers 3"),
    ("cluster create", "--name", "cluster create NAME"),
    (
        "cluster create",
        "--port",
        "cluster create NAME --publish 8080:80",
    ),
    (
        "cluster create",
        "--volume",
        "cluster create NAME --mount /data:/data",
    ),
    (
        "cluster create",
        "-v",
        "cluster create NAME --mount /data:/data",
    ),
    (
        "cluster create",
        "--wait",
        "cluster create NAME --timeout 5m",
    ),
    (
        "cluster create",
        "--registry-create",
        "cluster create NAME --registry",
    ),
    ("cluster delete", "--name", "cluster delete NAME"),
    ("image import", "--cluster", "cluster load NAME IMAGE"),
    ("image import", "-c", "cluster load NAME IMAGE"),
];

/// Replaces clap's guess, which goes by the letters, with the command that does what was meant.
pub(crate) fn with_tip(mut error: Error, arguments: &[OsString]) -> Error {
    let line =
        Vec::from_iter(arguments.iter().skip(1).map(|it| it.to_string_lossy())).join(" ") + " ";
    let begins = |words: &str| line.starts_with(&format!("{words} "));
    let unknown = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let of_flag = FLAGS
        .iter()
        .find(|it| begins(it.0) && unknown.as_deref() == Some(it.1));
    let command = match error.kind() {
        ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand => of_flag
            .map(|it| it.2)
            .or_else(|| Some(COMMANDS.iter().find(|it| begins(it.0))?.1)),
        _ => None,
    };
    if let Some(command) = command {
        // The usage line has the guess too.
        error.remove(ContextKind::Usage);
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        let tip = format!("Pintle spells this `pintle {command}`");
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(line: &str) -> Option<String> {
        let line = format!("pintle {}", line.replace("NAME", "dev"));
        let arguments = Vec::from_iter(line.split(' ').map(OsString::from));
        let error = crate::command().try_get_matches_from(&arguments).err()?;
        Some(with_tip(error, &arguments).to_string())
    }

    #[test]
    fn each_spelling_gets_one_tip_with_a_command_that_parses() {
        let commands = COMMANDS.map(|(words, command)| (words.to_owned(), command));
        let flags = FLAGS.map(|(words, flag, command)| (format!("{words} dev {flag} 2"), command));
        for (line, command) in commands.into_iter().chain(flags) {
            let message = error(&line).unwrap();
            assert!(
                message.contains(&format!("`pintle {command}`")),
                "{line}: {message}"
            );
            assert_eq!(message.matches("tip:").count(), 1, "{line}: {message}");
            assert_eq!(error(command), None);
        }
    }

    #[test]
    fn an_image_in_the_place_of_the_cluster_is_explained() {
        let message = error("cluster load my-app:1").unwrap();
        assert!(
            message.contains("the cluster's name goes first"),
            "{message}"
        );
    }
}
