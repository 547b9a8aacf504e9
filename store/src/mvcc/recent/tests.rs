use super::*;

#[test]
fn large_values_keep_to_the_bound_on_memory() {
    let value = Bytes::from(vec![0; BLOCK_BYTES]);
    let location = LogRef {
        segment: 0,
        offset: 0,
        len: value.len() as u32,
    };
    let mut recents = Recents::new(2 * BLOCK_BYTES, 1);
    for main in 2..20 {
        recents.push(Record {
            rev: Revision::first_of(main),
            key: "key".into(),
            value: Value::Inline(value.clone(), Some(location)),
            create: main,
            number: 1,
            lease: 0,
            tombstone: false,
        });
        recents.enforce_budget();
        recents.check();
        assert!(recents.inline_bytes <= 2 * BLOCK_BYTES, "at {main}");
    }
}
