//! The address of the server's code is randomized (docs/adr/0028).

use std::fs;

use harness::netns;

use crate::up::Up;

/// Where the executable's code is mapped.
fn text_address(pid: u32) -> String {
    let executable = fs::read_link(format!("/proc/{pid}/exe")).unwrap();
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).unwrap();
    let is_text =
        |line: &&str| line.contains(" r-xp ") && line.ends_with(executable.to_str().unwrap());
    let line = maps.lines().find(is_text).unwrap();
    line.split('-').next().unwrap().to_owned()
}

mod long {
    use super::*;

    #[test]
    fn the_servers_code_moves_between_starts() {
        if !netns::isolate().unwrap() {
            return;
        }
        let mut up = Up::start(&[]);
        let first = text_address(up.pid());
        up.restart();
        assert_ne!(text_address(up.pid()), first);
    }
}
