//! Masters tell each other how they are, once a second, and act on what they hear.
//!
//! | a master hears that | it |
//! |---|---|
//! | it once had more on its disk than it has now | gives up its vote until it has caught up: [`voting_right`] |
//! | a majority has another state after the same entry | stops, and rebuilds its folder: [`crate::disk::rebuild`] |
//! | no majority has room on its disks | refuses writes that grow the state: [`growth`] |
//! | another voter has a better disk than its own | hands over its leadership |
//!
//! None of this is in the log, so it works without a leader and needs no feature level.

pub(crate) mod digests;
pub(crate) mod growth;
pub(crate) mod monitor;
mod peer_reports;
mod recovery;
pub(crate) mod report;
mod store_limit;
mod voting_right;
