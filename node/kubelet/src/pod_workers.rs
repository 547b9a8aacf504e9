//! The pod workers, which take each pod from admission to removal.

pub(crate) mod storage_limits;
pub(crate) mod worker;
pub(crate) mod workers;
