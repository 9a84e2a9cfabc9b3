//! A Deployment's ReplicaSets in memory: the current one and the old ones, with their new replica
//! counts. Only [`ReplicaSets::write`] plans writes.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::well_known::{POD_TEMPLATE_HASH, REVISION};
use xebec_model::workload;

use super::{COMPONENT, RolloutBounds, status, template};
use crate::plan::Plan;
use crate::resources::REPLICA_SETS;
use crate::view::ClusterView;
use crate::workloads;

/// One ReplicaSet and its planned changes.
pub(super) struct ReplicaSetState {
    /// The stored version. `None` if the ReplicaSet is yet to be created.
    stored: Option<Object>,
    /// The desired version.
    pub(super) object: Object,
    /// Whether it was scaled, possibly to the same number.
    was_scaled: bool,
}

impl ReplicaSetState {
    fn from_stored(object: Object) -> Self {
        Self { stored: Some(object.clone()), object, was_scaled: false }
    }

    /// The desired number of replicas.
    pub(super) fn replicas(&self) -> i64 {
        workloads::replicas(&self.object)
    }

    /// The number of available replicas, at most the desired number.
    pub(super) fn available(&self) -> i64 {
        workload::status::AVAILABLE_REPLICAS.get(&self.object).min(self.replicas())
    }

    /// Changes the desired number of replicas.
    pub(super) fn scale(&mut self, replicas: i64) {
        workload::spec::REPLICAS.set(&mut self.object, replicas.max(0));
        self.was_scaled = true;
    }

    /// The value of a numeric annotation.
    pub(super) fn number_annotation(&self, key: &str) -> Option<i64> {
        self.object.annotation(key)?.parse().ok()
    }

    fn creation_order(&self) -> (Option<Timestamp>, &str) {
        (metadata::CREATION_TIMESTAMP.find(&self.object), self.object.name())
    }
}

/// All ReplicaSets of a Deployment.
pub(super) struct ReplicaSets {
    /// The ReplicaSet of the current template, if it exists.
    pub(super) current: Option<ReplicaSetState>,
    /// The other ReplicaSets, oldest first.
    pub(super) old: Vec<ReplicaSetState>,
}

/// Another object has the name that a new ReplicaSet would get.
pub(super) struct NameCollision;

impl ReplicaSets {
    /// Finds the current ReplicaSet among the owned ones. If several match the template, the oldest
    /// is current. A ReplicaSet with the template's hash is current even if admission changed its
    /// template. Otherwise the controller would create new ones forever.
    pub(super) fn new(deployment: &Object, owned: Vec<Object>) -> Self {
        let mut old: Vec<ReplicaSetState> = owned.into_iter().map(ReplicaSetState::from_stored).collect();
        old.sort_by(|a, b| a.creation_order().cmp(&b.creation_order()));
        let hash = template::hash(deployment);
        let by_template = old.iter().position(|set| template::matches(deployment, &set.object));
        let by_hash =
            || old.iter().position(|set| metadata::LABELS.get(&set.object).text(POD_TEMPLATE_HASH) == hash);
        // Earlier releases rolled out equivalent templates. The last of those has the pods.
        let by_meaning = || {
            let equivalent =
                old.iter().enumerate().filter(|(_, set)| template::is_equivalent(deployment, &set.object));
            equivalent.max_by_key(|(_, set)| template::revision(&set.object)).map(|(index, _)| index)
        };
        let current = by_template.or_else(by_hash).or_else(by_meaning);
        let current = current.map(|index| old.remove(index));
        Self { current, old }
    }

    /// All ReplicaSets, the old ones first.
    pub(super) fn all(&self) -> impl Iterator<Item = &ReplicaSetState> {
        self.old.iter().chain(&self.current)
    }

    /// All ReplicaSets, the old ones first.
    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut ReplicaSetState> {
        self.old.iter_mut().chain(&mut self.current)
    }

    /// The desired replicas of all ReplicaSets together.
    pub(super) fn replicas(&self) -> i64 {
        self.all().map(ReplicaSetState::replicas).sum()
    }

    /// The revision of the current ReplicaSet.
    pub(super) fn revision(&self) -> Option<String> {
        let current = self.current.as_ref()?;
        current.object.annotation(REVISION).map(str::to_owned)
    }

    /// Ensures that there is a current ReplicaSet with the newest revision. If another object has its
    /// name, this increases the collision count in `new`, which leads to another name.
    pub(super) fn find_or_create_current(
        &mut self,
        view: &dyn ClusterView,
        new: &mut Object,
        now: Timestamp,
    ) -> Result<(), NameCollision> {
        let newest = self.old.iter().map(|set| template::revision(&set.object)).max().unwrap_or_default() + 1;
        if let Some(current) = &mut self.current {
            if template::revision(&current.object) < newest {
                template::raise_revision(&mut current.object, newest);
            }
            template::copy_settings(new, &mut current.object);
            status::set_found(new, current.object.name(), now);
            return Ok(());
        }
        let hash = template::hash(new);
        if view.get(REPLICA_SETS, new.namespace(), &template::name(new, &hash)).is_some() {
            workloads::increase_collision_count(new);
            return Err(NameCollision);
        }
        let object = template::new_replica_set(new, &hash, newest);
        status::set_created(new, object.name(), now);
        self.current = Some(ReplicaSetState { stored: None, object, was_scaled: true });
        Ok(())
    }

    /// Plans the writes of all changes, the current ReplicaSet first.
    pub(super) fn write(&mut self, deployment: &Object, bounds: &RolloutBounds, plan: &mut Plan) {
        for set in self.current.iter_mut().chain(&mut self.old) {
            let before = set.stored.as_ref().map_or(0, workloads::replicas);
            if set.was_scaled || set.replicas() > 0 {
                metadata::ANNOTATIONS.insert(
                    &mut set.object,
                    template::DESIRED_REPLICAS,
                    bounds.replicas.to_string(),
                );
                metadata::ANNOTATIONS.insert(
                    &mut set.object,
                    template::MAX_REPLICAS,
                    bounds.max_total().to_string(),
                );
            }
            match &set.stored {
                None => plan.create(set.object.clone()),
                Some(stored) => plan.update(stored, set.object.clone()),
            }
            let after = set.replicas();
            if after != before {
                let direction = if after > before { "up" } else { "down" };
                let name = set.object.name();
                let message = format!("Scaled {direction} replica set {name} from {before} to {after}");
                plan.record(COMPONENT, deployment, "ScalingReplicaSet", message);
            }
        }
    }
}
