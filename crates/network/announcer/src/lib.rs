//! Lets one of several hosts answer ARP or neighbor discovery for an address: the API's virtual IP, or that of a load balancer.
//!
//! The hosts of a local network elect the holder by these packets alone. That needs no master, and never takes an
//! address from another device.
//!
//! # Invariants
//!
//! - The kernel never has the address, so it is announced only while the elected process runs. One that is killed or
//!   frozen announces nothing.

mod conflict_check;
mod election;
mod frames;
mod link;
mod link_choice;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::list_host_addresses;

/// How soon a new interface is noticed, and a failed one is opened again.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

type AddressSet = BTreeSet<IpAddr>;
/// When each held address was last claimed, by the host's monotonic clock.
pub type AddressLeases = BTreeMap<IpAddr, Duration>;
type SharedLeases = Arc<Mutex<AddressLeases>>;

/// Stands for election until it is dropped.
pub struct AddressAnnouncer {
    addresses: watch::Sender<AddressSet>,
    leases: SharedLeases,
    _task: AbortOnDropHandle<()>,
}

impl AddressAnnouncer {
    /// Opens no socket before it has an address. Then it needs `CAP_NET_RAW`.
    pub fn start() -> Self {
        Self::resume(AddressLeases::new())
    }

    /// Goes on where another announcer of this host has paused. It claims that one's addresses at once, because
    /// an address needs no election only while its lease runs.
    pub fn resume(leases: AddressLeases) -> Self {
        let (addresses, changes) = watch::channel(leases.keys().copied().collect());
        let leases = Arc::new(Mutex::new(leases));
        let task = tokio::spawn(assign_to_links(changes, leases.clone()));
        Self { addresses, leases, _task: AbortOnDropHandle::new(task) }
    }

    /// Stops, and returns what [`Self::resume`] needs.
    pub fn pause(self) -> AddressLeases {
        let mut leases = self.leases.lock().map(|leases| leases.clone()).unwrap_or_default();
        leases.retain(|address, _| self.addresses.borrow().contains(address));
        leases
    }

    /// A function that returns the addresses for which this host answers at that moment.
    pub fn held_addresses(&self) -> impl Fn() -> Vec<IpAddr> + use<> {
        let leases = self.leases.clone();
        let wanted = self.addresses.subscribe();
        move || {
            let mut held =
                leases.lock().map(|leases| Vec::from_iter(leases.keys().copied())).unwrap_or_default();
            held.retain(|address| wanted.borrow().contains(address));
            held
        }
    }

    /// Sets the addresses that this host can serve now.
    pub fn set_addresses(&self, addresses: AddressSet) {
        if *self.addresses.borrow() != addresses {
            self.addresses.send_replace(addresses);
        }
    }
}

/// Runs a task for each interface and family whose network has one of the addresses.
async fn assign_to_links(mut addresses: watch::Receiver<AddressSet>, leases: SharedLeases) {
    let mut links = BTreeMap::new();
    let mut unplaced = AddressSet::new();
    loop {
        let wanted = addresses.borrow_and_update().clone();
        let mut by_link = BTreeMap::<_, AddressSet>::new();
        let warned = std::mem::take(&mut unplaced);
        let own = list_host_addresses().unwrap_or_default();
        for &address in &wanted {
            match link_choice::choose(&own, address) {
                Some(it) => {
                    by_link.entry((it.interface.clone(), IpFamily::of(address))).or_default().insert(address)
                }
                None => unplaced.insert(address),
            };
        }
        for address in unplaced.difference(&warned) {
            tracing::warn!(%address, "not announcing an address outside this host's networks");
        }
        links.retain(|link, _| by_link.contains_key(link));
        for (link, addresses) in by_link {
            let (sender, _) = links.entry(link).or_insert_with_key(|(interface, family)| {
                let (sender, receiver) = watch::channel(addresses.clone());
                let task = tokio::spawn(link::run(interface.clone(), *family, receiver, leases.clone()));
                (sender, AbortOnDropHandle::new(task))
            });
            sender.send_replace(addresses);
        }
        tokio::select! {
            Ok(()) = addresses.changed() => {}
            () = tokio::time::sleep(CHECK_INTERVAL), if !wanted.is_empty() => {}
            else => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_successor_takes_on_only_the_addresses_that_are_still_served() {
        let [kept, withdrawn] = [1, 2].map(|host| IpAddr::from([192, 0, 2, host]));
        let first =
            AddressAnnouncer::resume([kept, withdrawn].map(|address| (address, Duration::ZERO)).into());
        first.set_addresses([kept].into());
        let second = AddressAnnouncer::resume(first.pause());
        assert_eq!(*second.addresses.borrow(), [kept].into());
    }
}
