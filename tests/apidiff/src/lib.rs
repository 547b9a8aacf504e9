//! The differential test of the API server: the same requests go to Pintle and to the real kube-apiserver.
//!
//! ```text
//! seed ─generate─▶ episodes ─run─▶ responses ─mask, deliberate─▶ canonical responses ─compare, divergence─▶ report
//!                                  (the real server's are cached)         └─▶ digests, for the gate
//! ```
//!
//! An episode is a short list of requests about objects that only it uses. It is a function of its ID, and never depends
//! on a response, so it can run alone, beside others, and on one server at a time.

mod cache;
mod client;
mod compare;
mod deliberate;
mod divergence;
mod edit;
mod episode;
mod generate;
mod live;
mod mask;
mod mutate;
mod recording;
mod report;
mod run;
mod server;
mod target;

pub use live::{Options, compare_live};
pub use recording::replay;
