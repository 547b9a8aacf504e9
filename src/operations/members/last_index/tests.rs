use std::fs;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use store::disk::Real;
use store::wal::{Batch, Entry, Options, Wal};

#[test]
fn the_last_index_is_read_and_a_torn_write_is_left_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store/member/wal");
    let options = Options {
        segment_bytes: 1 << 16,
        ..Options::default()
    };
    let mut wal = Wal::create(Arc::new(Real::new()), &path, b"", options).unwrap();
    let mut append = |index| {
        let entries = vec![Entry {
            index,
            term: 1,
            kind: 0,
            data: vec![7; 2000].into(),
        }];
        let batch = Batch {
            entries,
            ..Batch::default()
        };
        wal.append(&batch).unwrap()[0]
    };
    append(1);
    let last = append(2);
    assert_eq!(super::read(directory.path()).unwrap(), 2);

    let segment = path.join(format!("{:016x}.wal", last.segment));
    let file = fs::File::options().write(true).open(&segment).unwrap();
    file.write_all_at(&[0; 512], last.offset.next_multiple_of(512))
        .unwrap();
    let content = || {
        let entries = fs::read_dir(&path).unwrap().map(|it| it.unwrap().path());
        std::collections::BTreeSet::from_iter(entries.map(|it| (fs::read(&it).unwrap(), it)))
    };
    let before = content();
    assert_eq!(super::read(directory.path()).unwrap(), 1);
    assert!(content() == before);
}
