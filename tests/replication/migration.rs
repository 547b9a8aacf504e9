//! `etcdctl migration` between Pintle and the real etcd.

mod bad_input;
mod content;
mod fixture;
mod gateway;
mod kills;
mod leftovers;
mod under_load;
