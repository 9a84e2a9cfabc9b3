//! The names that the administrator has added outside the cluster's domain.

use std::collections::{BTreeMap, BTreeSet};

use xebec_model::dns_settings::NameTarget;

use super::dns_table::{LookupResult, RecordType, select_addresses};
use super::name::{Labels, Name};
use super::records::Addresses;

/// By name in wire form. A wildcard has the name of its zone.
#[derive(Debug, Default)]
pub(super) struct OwnNames {
    exact: BTreeMap<Box<[u8]>, OwnRecords>,
    wildcards: BTreeMap<Box<[u8]>, OwnRecords>,
    /// The zones that have forwarders of their own.
    forwarded: BTreeSet<Box<[u8]>>,
}

#[derive(Debug)]
enum OwnRecords {
    Addresses { zone: Name, addresses: Addresses },
    Alias(Name),
}

impl OwnNames {
    pub(super) fn new(entries: BTreeMap<String, NameTarget>, forwarded_zones: &[&str]) -> Self {
        let forwarded = forwarded_zones.iter().filter_map(|zone| Some(Name::parse(zone)?.wire().into()));
        let mut names = Self { forwarded: forwarded.collect(), ..Self::default() };
        for (name, target) in entries {
            let (table, name) = match name.strip_prefix("*.") {
                Some(zone) => (&mut names.wildcards, zone),
                None => (&mut names.exact, name.as_str()),
            };
            table.extend(compile(name, target));
        }
        names
    }

    /// The name's own entry counts, or else the nearest wildcard.
    pub(super) fn lookup(
        &self,
        name: &[u8],
        labels: &Labels<'_>,
        kind: RecordType,
    ) -> Option<LookupResult<'_>> {
        Some(match self.exact.get(name).or_else(|| self.find_wildcard(name, labels))? {
            OwnRecords::Addresses { zone, addresses } => select_addresses(zone, addresses, kind),
            OwnRecords::Alias(name) => LookupResult::Alias(name),
        })
    }

    /// A wildcard does not reach into a forwarded zone below it, as it would not cross a delegation.
    fn find_wildcard(&self, name: &[u8], labels: &Labels<'_>) -> Option<&OwnRecords> {
        for index in 0..labels.count() {
            let zone = name.get(labels.start(index)..)?;
            if index > 0
                && let Some(records) = self.wildcards.get(zone)
            {
                return Some(records);
            }
            if self.forwarded.contains(zone) {
                break;
            }
        }
        None
    }
}

fn compile(name: &str, target: NameTarget) -> Option<(Box<[u8]>, OwnRecords)> {
    let zone = Name::parse(name)?;
    let key = zone.wire().into();
    Some(match target {
        NameTarget::Addresses(all) => {
            (key, OwnRecords::Addresses { zone, addresses: Addresses::collect(all) })
        }
        NameTarget::Alias(alias) => (key, OwnRecords::Alias(Name::parse(&alias)?)),
    })
}
