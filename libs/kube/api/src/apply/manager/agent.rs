//! The default field manager name, derived from the `User-Agent` header.

use crate::go;

/// The longest name of a manager, in bytes.
const NAME_BYTES_MAX: usize = 128;

/// The field manager's name: `manager`, or else the printable characters of the `User-Agent` before the first slash,
/// truncated to 128 bytes.
#[must_use]
pub fn manager_of_agent(manager: &str, agent: &str) -> String {
    if !manager.is_empty() {
        return manager.into();
    }
    let program = agent.split('/').next().unwrap_or_default();
    let mut name = String::new();
    for c in program.chars().filter(|c| go::printable(*c)) {
        if name.len() + c.len_utf8() > NAME_BYTES_MAX {
            break;
        }
        name.push(c);
    }
    name
}
