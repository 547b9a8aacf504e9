//! A mutation fuzzer for decoders of untrusted input: feeds them valid seeds with random changes.
//!
//! Each decoder gets the same inputs in every run, or is fuzzed for `PINTLE_FUZZ_SECONDS` from `PINTLE_FUZZ_SEED`. It
//! may reject its input; it must not panic, nor allocate more memory than the input warrants. An input that caused a
//! panic is printed in hex.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

/// The inputs per decoder without `PINTLE_FUZZ_SECONDS`.
const ROUNDS: u64 = 1000;
/// The longest input.
const BYTES_MAX: usize = 64 * 1024;
/// Edge cases for length and count fields, and JSON delimiters.
const EDGE_BYTES: [u8; 8] = [0x00, 0x01, 0x7f, 0x80, 0xff, b'{', b'"', b'\\'];

/// Gives `decode` seeds changed at random.
///
/// # Panics
/// `decode` does; or a variable is no number.
pub fn fuzz_decoder(seeds: &[Vec<u8>], mut decode: impl FnMut(&[u8])) {
    let number = |name| Some(std::env::var(name).ok()?.parse().expect("a number"));
    let end = Instant::now() + Duration::from_secs(number("PINTLE_FUZZ_SECONDS").unwrap_or(0));
    let mut random = StdRng::seed_from_u64(number("PINTLE_FUZZ_SEED").unwrap_or(1));
    let mut rounds = 0_u64;
    while rounds < ROUNDS || Instant::now() < end {
        let mut bytes = seeds.choose(&mut random).cloned().unwrap_or_default();
        for _ in 0..random.random_range(0..8) {
            change(&mut bytes, seeds, &mut random);
        }
        bytes.truncate(BYTES_MAX);
        let outcome = catch_unwind(AssertUnwindSafe(|| decode(&bytes)));
        if let Err(panic) = outcome {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            resume_unwind(Box::new(format!(
                "decoder panicked on input {hex}: {panic:?}"
            )));
        }
        rounds += 1;
    }
}

/// Applies one mutation: deletes, inserts or replaces bytes, or splices in a piece of another seed.
pub fn change(bytes: &mut Vec<u8>, seeds: &[Vec<u8>], random: &mut StdRng) {
    let at = random.random_range(0..=bytes.len());
    match random.random_range(0..6) {
        0 => bytes.truncate(at),
        1 => bytes.insert(at, random.random()),
        2 => {
            let end = random.random_range(at..=bytes.len());
            bytes.drain(at..end.min(at + 16));
        }
        3 => {
            let other = seeds.choose(random).map_or(&[][..], Vec::as_slice);
            let from = random.random_range(0..=other.len());
            let end = random.random_range(from..=other.len());
            bytes.splice(at..at, other[from..end].iter().copied());
        }
        4 if at < bytes.len() => bytes[at] ^= 1 << random.random_range(0..8),
        _ if at < bytes.len() => bytes[at] = *EDGE_BYTES.choose(random).unwrap_or(&0),
        _ => bytes.push(random.random()),
    }
}
