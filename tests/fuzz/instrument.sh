#!/bin/sh
# A RUSTC_WRAPPER that adds libFuzzer's coverage instrumentation to the crates with parsers. Coverage of the others, such
# as hashes, compression and the async runtime, would only slow the fuzzer down and distract it.
case "${CARGO_CRATE_NAME:-}" in
api | beneath | cel | fuzz | gocompat | sys | tar | unsafe_libyaml_norway)
    exec "$@" -Copt-level=1 -Cdebuginfo=0 -Cdebug-assertions=off -Coverflow-checks=on -Cpasses=sancov-module \
        -Cllvm-args=-sanitizer-coverage-level=4 \
        -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
        -Cllvm-args=-sanitizer-coverage-pc-table \
        -Cllvm-args=-sanitizer-coverage-trace-compares
    ;;
*) exec "$@" ;;
esac
