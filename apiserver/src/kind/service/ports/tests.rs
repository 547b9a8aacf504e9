use super::*;

#[test]
fn bit_order_matches_go() {
    let mut bitmap = Bitmap::default();
    bitmap.set(0, true);
    bitmap.set(9, true);
    // 1<<9 | 1
    assert_eq!(bitmap.0, [2, 1]);
    assert!(bitmap.has(9) && !bitmap.has(8) && !bitmap.has(100));
    bitmap.set(9, false);
    assert_eq!(bitmap.0, [0, 1]);
}

#[test]
fn ports_are_allocated_once() {
    let (mut bitmap, range) = (Bitmap::default(), 30000..=30019);
    let mut seen = std::collections::HashSet::new();
    assert_eq!(
        one(&mut bitmap, &range, PortRequest::This(30001)),
        Ok(30001)
    );
    assert_eq!(
        one(&mut bitmap, &range, PortRequest::This(30001)),
        Err(PortError::Already)
    );
    assert_eq!(
        one(&mut bitmap, &range, PortRequest::This(1)),
        Err(PortError::Outside(30000, 30019))
    );
    for _ in 0..19 {
        assert!(seen.insert(one(&mut bitmap, &range, PortRequest::Any).unwrap()));
    }
    assert!(!seen.contains(&30001));
    assert_eq!(
        one(&mut bitmap, &range, PortRequest::Any),
        Err(PortError::Full)
    );
}
