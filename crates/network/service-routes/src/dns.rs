//! Compiles Services and EndpointSlices into DNS records, following the Kubernetes DNS
//! specification (kubernetes/dns, docs/specification.md, schema 1.1.0).
//!
//! A [`ClusterZone`] collects changes and publishes immutable [`DnsTable`]s. The cost of publishing
//! depends on what changed, and the cost of a lookup hardly depends on the number of records.
//! Neither type knows of wire messages, sockets or time.

mod dns_table;
mod headless_budget;
mod name;
mod own_names;
mod records;
mod reverse;
mod service;
mod slice;
mod zone;

#[cfg(test)]
mod tests;

pub use dns_table::{AddressFamily, DnsTable, LookupResult, RecordType, Records, SCHEMA_VERSION};
pub use name::{MAX_NAME_BYTES, Name};
pub use records::{Addresses, Protocol, ServiceRecords, SrvPort, SrvTarget};
pub use service::DnsService;
pub use slice::DnsSlice;
pub use zone::{ClusterZone, ZoneSettings};
