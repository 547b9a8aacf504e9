use std::time::SystemTime;

use super::*;

#[test]
fn the_command_name_may_contain_spaces_and_parentheses() {
    let text = "7 (a) b) S 1 7 7 0 -1 0 0 0 0 0 150 25 0 0 20 0 3 0 1200 8192 2 0";
    let expected = Stat {
        cpu: Duration::from_millis(1750),
        threads: 3,
        virtual_bytes: 8192,
        resident_bytes: 2 * rustix::param::page_size() as u64,
        started_after_boot: Duration::from_secs(12),
    };
    assert_eq!(Stat::parse(text), Some(expected));
    assert_eq!(Stat::parse("7 (a) S 1"), None);
}

#[test]
fn this_process_is_measured() {
    let stat = Stat::read().unwrap();
    assert!(
        stat.threads > 0 && stat.resident_bytes > 0 && stat.virtual_bytes >= stat.resident_bytes
    );
    assert!((1..=max_fds()).contains(&open_fds().unwrap()));
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    assert!(now.abs_diff(start_time().unwrap()) < Duration::from_secs(3600));
}
