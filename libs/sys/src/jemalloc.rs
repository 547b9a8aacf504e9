//! jemalloc's built-in options (docs/adr/0016), given through its `malloc_conf` symbol, and a control that has no wrapper.
//!
//! A symbol is part of the source, so it applies to every way of building. A variable in `.cargo/config.toml` would
//! not: `cargo install --git` does not read that file.

#![expect(unsafe_code, reason = "the symbols must have jemalloc's names")]

use std::ffi::{c_char, c_int, c_void};
use std::ptr::null_mut;

/// One arena for each CPU. Memory that has been free for a second is returned to the kernel. A large allocation gets no
/// extra page for a random offset.
///
/// Arenas are created on demand. Without `narenas`, jemalloc prints a warning in a process that may use only some CPUs.
const OPTIONS: &[u8] =
    c"percpu_arena:percpu,narenas:1024,dirty_decay_ms:1000,muzzy_decay_ms:0,cache_oblivious:false"
        .to_bytes_with_nul();

/// The options as a `const char *`. jemalloc reads them before its first allocation; `_RJEM_MALLOC_CONF` in the
/// environment overrides them.
// SAFETY: jemalloc defines this symbol as weak so that a program can replace it. A `&u8` has the layout of the
// pointer that it expects, and points to an immutable, NUL-terminated string.
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
pub(crate) static MALLOC_CONF: &u8 = &OPTIONS[0];

/// Makes the linker load this module's object file. It would not for [`MALLOC_CONF`] alone if it has met jemalloc's
/// weak definition first, which depends on the order of the crates.
// SAFETY: no other symbol has this name.
#[unsafe(export_name = "pintle_malloc_conf_anchor")]
#[used]
static ANCHOR: &&u8 = &MALLOC_CONF;

unsafe extern "C" {
    #[link_name = "_rjem_mallctl"]
    fn mallctl(
        name: *const c_char,
        old: *mut c_void,
        old_length: *mut usize,
        new: *mut c_void,
        new_length: usize,
    ) -> c_int;
}

/// Empties the calling thread's cache of free memory, if it has one.
///
/// It is inlined, so that only a program that calls it has to link jemalloc.
#[inline]
pub fn flush_thread_cache() {
    let name = c"thread.tcache.flush".as_ptr();
    // SAFETY: this control reads and writes no value.
    unsafe { mallctl(name, null_mut(), null_mut(), null_mut(), 0) };
}
