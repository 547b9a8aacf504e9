//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

pub(crate) mod in_cron_job_schedule {
    /// Moved to [`api::cron`].
    #[deprecated(note = "moved to `api::cron`")]
    pub mod schedule {
        pub use api::cron::Schedule;
    }
}
