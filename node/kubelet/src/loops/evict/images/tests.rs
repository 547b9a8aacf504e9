use super::*;

#[test]
fn thresholds_and_ages_choose_the_images() {
    for (high_percent, maximum_age, available, expected) in [
        (60, None, 401, ""),
        (60, None, 400, "oldest"),
        (60, None, 399, "oldest old"),
        (60, None, 0, "oldest old"),
        (100, None, 0, ""),
        (60, Some(500), 1000, "oldest"),
    ] {
        let maximum_age = maximum_age.map(Duration::from_secs);
        let policy = ImageGc {
            high_percent,
            low_percent: 50,
            maximum_age,
            ..ImageGc::default()
        };
        let unused = [("old", 120), ("new", 119), ("oldest", 501)].map(|(id, seconds)| Unused {
            image: cri::Image {
                id: id.to_owned(),
                size: 100,
                ..cri::Image::default()
            },
            age: Duration::from_secs(seconds),
            idle: Duration::from_secs(seconds),
        });
        let wanted = excess(
            &policy,
            Level {
                available,
                capacity: 1000,
            },
        );
        let chosen = choose(&policy, unused.into(), wanted).into_iter();
        assert_eq!(
            Vec::from_iter(chosen.map(|it| it.image.id)).join(" "),
            expected,
            "{policy:?} {available}"
        );
    }
}
