//! Deterministic key and value generator. The output depends only on the seed and a sequence number, so both servers
//! get identical requests.

use bytes::Bytes;

/// The prefix of all generated keys.
const PREFIX: &str = "load/";

/// The end of the range of generated keys.
pub const RANGE_END: &[u8] = b"load0";

/// The start of all generated keys.
pub fn range_start() -> Bytes {
    Bytes::from_static(PREFIX.as_bytes())
}

/// A well mixed number for each `number`, the same for the same seed (the SplitMix64 finaliser).
pub(crate) fn mix(seed: u64, number: u64) -> u64 {
    let mut z = seed
        .wrapping_mul(0xd129_0d3b_3b8d_f9c5)
        .wrapping_add(number)
        .wrapping_mul(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// Distinct values start at this many offsets of one random string, so that neighbouring values barely overlap.
const OFFSETS: usize = 16 << 20;

fn random_bytes(seed: u64, len: usize) -> Bytes {
    let byte = |at| mix(!seed, at).to_le_bytes()[0];
    (0..len as u64).map(byte).collect()
}

/// The keys and the values one workload uses.
#[derive(Debug, Clone)]
pub struct Keys {
    seed: u64,
    space: u64,
    sequential: bool,
    /// Every value is a part of this.
    values: Bytes,
    value_size: usize,
}

impl Keys {
    /// `space` keys, visited one after the other or at random. All have the same `value_size` random bytes, as in etcd's
    /// own benchmark.
    pub fn new(seed: u64, space: u64, sequential: bool, value_size: usize) -> Self {
        Self {
            seed,
            space: space.max(1),
            sequential,
            values: random_bytes(seed, value_size),
            value_size,
        }
    }

    /// With another value for each put, so that a store gains nothing by compressing them.
    pub fn with_distinct_values(self) -> Self {
        Self {
            values: random_bytes(self.seed, self.value_size + OFFSETS),
            ..self
        }
    }

    /// How many keys there are.
    pub fn space(&self) -> u64 {
        self.space
    }

    /// The key of the `number`th request: 17 bytes, `load/000000001234`.
    pub(crate) fn visit(&self, number: u64) -> Bytes {
        self.at(if self.sequential {
            number % self.space
        } else {
            mix(self.seed, number) % self.space
        })
    }

    /// The `index`th key in order.
    pub fn at(&self, index: u64) -> Bytes {
        Bytes::from(format!("{PREFIX}{index:012}"))
    }

    /// The value of the `number`th put.
    pub fn value(&self, number: u64) -> Bytes {
        let offsets = self.values.len() - self.value_size + 1;
        let from = self.dice(number, offsets as u64) as usize;
        self.values.slice(from..from + self.value_size)
    }

    /// A pseudorandom number in `0..bound` for the `number`th request, independent of its key.
    pub(crate) fn dice(&self, number: u64, bound: u64) -> u64 {
        mix(self.seed ^ 0x5bd1_e995, number) % bound
    }
}
