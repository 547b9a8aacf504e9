use std::cell::RefCell;

use futures::future::join_all;

use super::*;

#[tokio::test]
async fn runs_alternate_and_one_that_ends_early_blocks_no_other() {
    let (turns, seen) = (&Turns::of(3), &RefCell::new(String::new()));
    let run = |(name, count)| {
        turns.join(async move {
            for _ in 0..count {
                seen.borrow_mut().push(name);
                tokio::task::yield_now().await;
                seen.borrow_mut().push(name);
                turns.pass().await;
            }
        })
    };
    join_all([('a', 3), ('b', 1), ('c', 3)].map(run)).await;
    assert_eq!(*seen.borrow(), "aabbccaaccaacc");
}

#[test]
fn only_time_is_divided_and_only_among_several() {
    let divided = |runs, total, milliseconds| -> Vec<u128> {
        let time = Some(Duration::from_millis(milliseconds));
        let turns = Turns::of(runs);
        let parts = turns.divide(Budget { total, time });
        parts.map(|part| part.time.unwrap().as_millis()).collect()
    };
    assert_eq!(divided(3, None, 1_000), [250; 4]);
    assert_eq!(divided(3, None, 600), [200; 3]);
    assert_eq!(divided(3, None, 0), [0]);
    assert_eq!(divided(1, None, 1_000), [1_000]);
    assert_eq!(divided(3, Some(5), 1_000), [1_000]);
}
