//! Matches the claims of one pod against nodes.

use super::claim_info::ClaimInfo;
use super::inventory::{CLAIMS, VOLUMES, VolumeGroup};
use super::storage_class::{StorageCapacity, StorageClassInfo};
use super::volume_info::VolumeInfo;
use super::{ClaimProblem, ClaimUse, StorageInventory, VolumeConflict, attach_limits, disk_room};
use crate::cache::PodLookup;
use crate::node_info::NodeInfo;
use crate::{ObjectUpdate, PodInfo, SchedulingCache};

/// The claims of a pod, with all that does not depend on the node.
pub(crate) struct VolumeFit<'a> {
    pod: &'a PodInfo,
    storage: &'a StorageInventory,
    /// The smallest first, so that each takes the smallest volume that suits it.
    claims: Vec<PodClaim<'a>>,
}

struct PodClaim<'a> {
    info: &'a ClaimInfo,
    source: VolumeSource<'a>,
    /// The number of other pods that use the claim, if it is `ReadWriteOncePod`.
    rivals: i64,
}

enum VolumeSource<'a> {
    /// The claim has its volume, or is being bound to it. `None` if the volume does not exist.
    Assigned(Option<&'a VolumeInfo>),
    /// The volume depends on the node.
    Open(VolumeOptions<'a>),
}

struct VolumeOptions<'a> {
    /// The free volumes that suit the claim, the smallest first.
    free: Vec<&'a VolumeInfo>,
    class: &'a StorageClassInfo,
    /// Those that are large enough. `None` if the driver reports no capacity.
    capacities: Option<Vec<&'a StorageCapacity>>,
}

/// The free volume that an open claim takes. Without one, a volume is provisioned.
type VolumeChoice<'a> = (&'a ClaimInfo, Option<&'a VolumeInfo>);

impl<'a> VolumeFit<'a> {
    /// Fails if a claim keeps the pod from every node.
    pub(crate) fn new(pod: &'a PodInfo, cache: &'a SchedulingCache) -> Result<Self, VolumeConflict> {
        let resolve = |usage: &ClaimUse| {
            PodClaim::resolve(pod, usage, cache)
                .map_err(|problem| VolumeConflict::Unusable(usage.key.name.clone(), problem))
        };
        let mut claims = pod.volume_claims.iter().map(resolve).collect::<Result<Vec<_>, _>>()?;
        claims.sort_by_key(|claim| claim.info.terms.bytes);
        Ok(Self { pod, storage: &cache.storage, claims })
    }

    /// Whether every claim is bound, so that the pod need not wait.
    pub(crate) fn is_bound(&self) -> bool {
        self.claims.iter().all(|claim| claim.info.unbound.is_none())
    }

    pub(crate) fn check(&self, node: &NodeInfo) -> Result<(), VolumeConflict> {
        if let Some(claim) = self.claims.iter().find(|claim| claim.rivals > 0) {
            return Err(VolumeConflict::InUse(claim.info.key.name.clone()));
        }
        let choices = self.choose_volumes(node)?;
        let provisioned = choices.iter().filter(|(_, volume)| volume.is_none()).map(|(claim, _)| *claim);
        disk_room::check(provisioned, node, self.storage)?;
        attach_limits::check(self.pod, node, self.storage)
    }

    /// Counts as if another pod had left (-1) or joined (1) a node.
    pub(crate) fn recount(&mut self, other: &PodInfo, change: i64) {
        for claim in self.claims.iter_mut().filter(|claim| excludes(other, self.pod, claim.info)) {
            claim.rivals += change;
        }
    }

    /// The writes that give the open claims their volumes on a feasible node.
    pub(crate) fn updates(&self, node: &NodeInfo) -> Vec<ObjectUpdate> {
        let update = |(claim, volume): VolumeChoice<'_>| {
            let (resource, object) = match volume {
                Some(volume) => (VOLUMES, volume.reserved_for(claim)?),
                None => (CLAIMS, claim.with_selected_node(&node.name)?),
            };
            Some(ObjectUpdate { resource, object, includes_status: false })
        };
        self.choose_volumes(node).into_iter().flatten().filter_map(update).collect()
    }

    fn choose_volumes(&self, node: &NodeInfo) -> Result<Vec<VolumeChoice<'a>>, VolumeConflict> {
        let mut choices = Vec::new();
        for PodClaim { info, source, .. } in &self.claims {
            let name = || info.key.name.clone();
            match source {
                VolumeSource::Assigned(None) => return Err(VolumeConflict::VolumeMissing(name())),
                VolumeSource::Assigned(Some(volume)) if !volume.is_reachable_from(node) => {
                    return Err(VolumeConflict::NodeAffinity(name()));
                }
                VolumeSource::Assigned(Some(volume)) if !volume.is_in_zone_of(node) => {
                    return Err(VolumeConflict::Zone(name()));
                }
                VolumeSource::Assigned(Some(_)) => {}
                VolumeSource::Open(options) => choices.push((*info, options.choose(info, node, &choices)?)),
            }
        }
        Ok(choices)
    }
}

impl<'a> PodClaim<'a> {
    fn resolve(pod: &PodInfo, usage: &ClaimUse, cache: &'a SchedulingCache) -> Result<Self, ClaimProblem> {
        let missing = if usage.is_ephemeral { ClaimProblem::NotCreated } else { ClaimProblem::Missing };
        let info = cache.storage.claims.get(&usage.key).ok_or(missing)?;
        if let Some(problem) = info.problem(pod, usage) {
            return Err(problem);
        }
        let users = cache.find_pods(info.is_exclusive().then_some(PodLookup::Using(&usage.key)));
        let rivals = users.iter().map(|(other, _)| i64::from(excludes(other, pod, info))).sum();
        Ok(Self { info, source: VolumeSource::find(info, &cache.storage)?, rivals })
    }
}

/// Whether another pod keeps `pod` from a claim by using it.
fn excludes(other: &PodInfo, pod: &PodInfo, claim: &ClaimInfo) -> bool {
    other.uid != pod.uid && claim.is_exclusive() && other.volume_claims.iter().any(|it| it.key == claim.key)
}

impl<'a> VolumeSource<'a> {
    fn find(claim: &ClaimInfo, storage: &'a StorageInventory) -> Result<Self, ClaimProblem> {
        let named = storage.volumes.get(&claim.volume_name);
        if named.is_some_and(|volume| volume.is_closed) {
            return Err(ClaimProblem::Moving);
        }
        if claim.unbound.is_none() {
            return Ok(Self::Assigned(named));
        }
        let class = storage.classes.get(&claim.terms.class).filter(|class| class.waits_for_pod);
        let class = class.ok_or(ClaimProblem::Unbound)?;
        let mut claimed = storage.volumes_in(VolumeGroup::Claimed(claim.key.clone()));
        match claimed.find(|volume| volume.is_reserved_for(claim)) {
            Some(volume) => Ok(Self::Assigned(Some(volume))),
            None if claim.volume_name.is_empty() => {
                Ok(Self::Open(VolumeOptions::find(claim, class, storage)))
            }
            None => Err(ClaimProblem::Unbound),
        }
    }
}

impl<'a> VolumeOptions<'a> {
    fn find(claim: &ClaimInfo, class: &'a StorageClassInfo, storage: &'a StorageInventory) -> Self {
        // Once a node is selected, the provisioner is at work, and its volume may have used up the capacity.
        if claim.selected_node.is_some() {
            return Self { free: Vec::new(), class, capacities: None };
        }
        let unclaimed = storage.volumes_in(VolumeGroup::Unclaimed(claim.terms.class.clone()));
        let mut free: Vec<&VolumeInfo> = unclaimed.filter(|volume| volume.is_free_for(claim)).collect();
        free.sort_by_key(|volume| volume.terms.bytes);
        let suffices =
            |it: &&StorageCapacity| it.class == claim.terms.class && it.max_bytes >= claim.terms.bytes;
        let reports_capacity = storage.drivers.get(&class.provisioner).is_some_and(|it| it.reports_capacity);
        let capacities = reports_capacity.then(|| storage.capacities.values().filter(suffices).collect());
        Self { free, class, capacities }
    }

    fn choose(
        &self,
        claim: &ClaimInfo,
        node: &NodeInfo,
        earlier: &[VolumeChoice<'_>],
    ) -> Result<Option<&'a VolumeInfo>, VolumeConflict> {
        let is_taken = |name: &str| earlier.iter().filter_map(|(_, it)| *it).any(|it| it.name == name);
        let suits =
            |it: &&VolumeInfo| it.is_reachable_from(node) && it.is_in_zone_of(node) && !is_taken(&it.name);
        if let Some(volume) = self.free.iter().copied().find(suits) {
            return Ok(Some(volume));
        }
        let is_elsewhere = claim.selected_node.as_ref().is_some_and(|selected| *selected != node.name);
        if is_elsewhere || !self.class.provisions_on(claim, node) {
            return Err(VolumeConflict::NoVolume(claim.key.name.clone()));
        }
        if self.class.replicates()
            && let Some(cure) = node.replication.cure()
        {
            return Err(VolumeConflict::NoReplication { claim: claim.key.name.clone(), cure });
        }
        if self.capacities.as_ref().is_some_and(|all| !all.iter().any(|it| it.is_reachable_from(node))) {
            return Err(VolumeConflict::NoCapacity(claim.key.name.clone()));
        }
        Ok(None)
    }
}
