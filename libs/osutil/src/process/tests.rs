use std::time::SystemTime;

use super::*;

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
