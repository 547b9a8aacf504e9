//! The fuzzer: libFuzzer's `main`, linked with the targets.

#![no_main]

use fuzz as _;
