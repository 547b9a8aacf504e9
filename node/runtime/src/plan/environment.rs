//! A container's environment: the defaults, then the image's variables, then the pod's.

use std::collections::HashMap;

use proto::cri::ContainerConfig;

use crate::image;
use crate::spec::Variable;

const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Why `execve` cannot pass a variable on. Values may be secret, and are not shown.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("invalid environment variable: name cannot be empty")]
    EmptyName,
    #[error("invalid environment variable {0:?}: name contains '='")]
    Separator(String),
    #[error("invalid environment variable {0:?}: contains nul byte (\\x00)")]
    Nul(String),
}

/// The entries, each `NAME=value`. An image's entry without `=` unsets that variable.
pub(super) fn of(
    config: &ContainerConfig,
    image: &image::Config,
    hostname: &str,
) -> Result<Vec<Variable>, Error> {
    if let Some(variable) = config.envs.iter().find(|it| it.key.contains('=')) {
        return Err(Error::Separator(variable.key.clone()));
    }
    let mut defaults = vec![PATH.to_owned(), format!("HOSTNAME={hostname}")];
    if config.tty {
        defaults.push("TERM=xterm".to_owned());
    }
    let given = config.envs.iter();
    let given = given.map(|one| Variable::new([one.key.as_bytes(), b"=", &one.value].concat()));
    let inherited = defaults.into_iter().chain(image.env.clone());
    let (mut all, mut positions) = (Vec::new(), HashMap::new());
    for entry in inherited.map(Variable::Text).chain(given) {
        let name = entry.name().to_owned();
        match *positions.entry(name).or_insert(all.len()) {
            index if index == all.len() => all.push(entry),
            index => all[index] = entry,
        }
    }
    // Like a missing `HOME`, an empty one becomes the user's home directory.
    all.retain(|entry| entry.value().is_some() && entry.as_bytes() != b"HOME=");
    for entry in &all {
        match entry.name() {
            "" => return Err(Error::EmptyName),
            name if entry.as_bytes().contains(&0) => return Err(Error::Nul(name.to_owned())),
            _ => {}
        }
    }
    Ok(all)
}
