//! The result of a reconcile: an ordered list of writes as data, of a bounded size.

mod budget;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::{event, object};

pub use self::budget::MAX_PLAN_BYTES;
use self::budget::PlanBudget;
pub(crate) use self::budget::take_for_one_plan;
use crate::message::shorten;
use crate::object_link::ObjectLink;
use crate::view::ClusterView;
use crate::workloads::autoscaler::AutoscalerTask;

/// When a status that was refused is offered again.
const OFFER_INTERVAL: Duration = Duration::from_secs(10);

/// The writes of one reconcile. The driver executes them in order, stops at the first
/// that fails, and reconciles the key again later.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// The writes in order. Consecutive creates do not depend on each other.
    pub actions: Vec<Action>,
    /// Reconcile the key again after this time, even without changes.
    pub requeue_after: Option<Duration>,
    /// For an autoscaler: what the leader measures or remembers for it.
    pub autoscaler_task: Option<AutoscalerTask>,
    budget: PlanBudget,
}

/// A write.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Creates an object; `metadata.generateName` asks for a generated name.
    Create(Object),
    /// Replaces an object, if it still has this `metadata.resourceVersion`.
    Update(Object),
    /// Replaces a subresource (`status`, `finalize`), if the object still has this resourceVersion.
    UpdateSubresource(&'static str, Object),
    /// Replaces the status. If this object refuses it, the plan goes on with the others.
    OfferStatus(Object),
    /// Replaces the Scale of an object, if the object still has this resourceVersion.
    Scale {
        /// A version of the object's kind that has the subresource `scale`.
        api_version: String,
        /// The object's kind.
        kind: String,
        /// An `autoscaling/v1` Scale with the object's name.
        scale: Object,
    },
    /// Deletes an object, if it still has this uid.
    Delete {
        /// The storage name.
        resource: String,
        /// `""` for cluster-scoped objects.
        namespace: String,
        /// The object's name.
        name: String,
        /// The precondition.
        uid: String,
        /// `None` for the default of the object.
        grace_seconds: Option<u32>,
        /// Whether to delete the dependents first.
        foreground: bool,
    },
    /// Records an Event. A repeated event increases its count.
    Record(EventRecord),
}

/// An Event to record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventRecord {
    /// The object that the event is about.
    pub involved: InvolvedObject,
    /// The reason in CamelCase, such as `SuccessfulCreate`.
    pub reason: String,
    /// The message for users.
    pub message: String,
    /// The type: `Normal` or `Warning`.
    pub kind: EventType,
    /// The reporting component, such as `replicaset-controller`.
    pub component: &'static str,
}

impl EventRecord {
    /// An Event that `component` reports about an object.
    #[must_use]
    pub fn new(
        object: &Object,
        component: &'static str,
        kind: EventType,
        reason: &str,
        message: String,
    ) -> Self {
        Self {
            involved: InvolvedObject::from_object(object),
            reason: reason.to_owned(),
            message,
            kind,
            component,
        }
    }
}

/// The type of an Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventType {
    /// An expected event.
    Normal,
    /// A problem.
    Warning,
}

impl EventType {
    /// The value of `Event.type`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        }
    }
}

/// The object that an event is about, as in `Event.involvedObject`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvolvedObject {
    /// Such as `apps/v1`.
    pub api_version: String,
    /// Such as `Deployment`.
    pub kind: String,
    /// `""` for cluster-scoped objects.
    pub namespace: String,
    /// The object's name.
    pub name: String,
    /// The object's uid.
    pub uid: String,
}

impl InvolvedObject {
    /// Creates a reference to an object.
    #[must_use]
    pub fn from_object(object: &Object) -> Self {
        Self {
            api_version: object.api_version().to_owned(),
            kind: object.kind().to_owned(),
            namespace: object.namespace().to_owned(),
            name: object.name().to_owned(),
            uid: object.uid().to_owned(),
        }
    }
}

/// Whether a top-level field of a built-in kind means the same in both objects. The API drops zero values,
/// so a write that only adds some would be planned forever.
fn is_same_field(name: &str, old: &Object, new: &Object) -> bool {
    resource_table::by_kind(old.api_version(), old.kind())
        .is_some_and(|row| row.is_same_field(name, old, new))
}

impl Plan {
    /// Creates an empty plan.
    #[must_use]
    pub fn empty() -> Self {
        Self::default()
    }

    /// Whether there is nothing to write and nothing to wait for.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.actions.is_empty() && self.requeue_after.is_none()
    }

    /// About how much memory the objects of the plan take.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.budget.used_bytes()
    }

    /// Whether the plan is too large for further actions. They are left to the next one.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.budget.is_cut_off()
    }

    pub(crate) fn push(&mut self, action: Action) {
        if self.budget.admit(&action) {
            self.actions.push(action);
        } else if self.is_cut_off() {
            debug_assert!(!self.actions.is_empty(), "a plan that is cut off still makes progress");
            self.requeue(Duration::ZERO);
        }
    }

    pub(crate) fn create(&mut self, object: Object) {
        self.push(Action::Create(object));
    }

    /// Creates objects while they fit, and returns those. Builds no further one, and leaves the plan open for
    /// events and updates.
    pub(crate) fn create_while_room(&mut self, objects: impl IntoIterator<Item = Object>) -> Vec<Object> {
        let mut objects = objects.into_iter();
        let mut created = Vec::new();
        while self.budget.admits_create() {
            let Some(object) = objects.next() else { return created };
            self.create(object.clone());
            created.push(object);
        }
        self.requeue(Duration::ZERO);
        created
    }

    /// Puts the events of another plan first, since the driver stops at the first write that fails.
    pub(crate) fn prepend_events(&mut self, events: Self) {
        debug_assert!(
            events.actions.iter().all(|action| matches!(action, Action::Record(_))),
            "an object must not bypass the plan's budget"
        );
        self.actions.splice(..0, events.actions);
    }

    /// Updates an object, unless it is unchanged.
    pub(crate) fn update(&mut self, old: &Object, new: Object) {
        if new != *old
            && new.as_map().keys().chain(old.as_map().keys()).any(|name| !is_same_field(name, old, &new))
        {
            self.push(Action::Update(new));
        }
    }

    /// Updates the status of an object, unless it is unchanged.
    pub(crate) fn update_status(&mut self, old: &Object, new: Object) {
        if object::STATUS.json(&new) != object::STATUS.json(old) && !is_same_field("status", old, &new) {
            self.push(Action::UpdateSubresource("status", new));
        }
    }

    /// Writes a changed status in a plan that covers many namespaces, of which none may hold up the others.
    pub(crate) fn offer_status(&mut self, new: Object) {
        self.push(Action::OfferStatus(new));
        self.requeue(OFFER_INTERVAL);
    }

    /// Deletes an object, unless it is already terminating.
    pub(crate) fn delete(&mut self, resource: &str, object: &Object) {
        if !object.is_terminating() {
            self.push_delete(resource, object, None, false);
        }
    }

    /// Like [`Plan::delete`], but deletes the dependents first.
    pub(crate) fn delete_in_foreground(&mut self, resource: &str, object: &Object) {
        if !object.is_terminating() {
            self.push_delete(resource, object, None, true);
        }
    }

    /// Deletes an object with this grace period, even if it is already terminating.
    pub(crate) fn delete_with_grace(&mut self, resource: &str, object: &Object, grace_seconds: Option<u32>) {
        self.push_delete(resource, object, grace_seconds, false);
    }

    fn push_delete(&mut self, resource: &str, object: &Object, grace_seconds: Option<u32>, foreground: bool) {
        self.push(Action::Delete {
            resource: resource.to_owned(),
            namespace: object.namespace().to_owned(),
            name: object.name().to_owned(),
            uid: object.uid().to_owned(),
            grace_seconds,
            foreground,
        });
    }

    pub(crate) fn record(&mut self, component: &'static str, object: &Object, reason: &str, message: String) {
        self.push_event(EventType::Normal, component, object, reason, message);
    }

    pub(crate) fn warn(&mut self, component: &'static str, object: &Object, reason: &str, message: String) {
        self.push_event(EventType::Warning, component, object, reason, message);
    }

    /// Like [`Plan::warn`], unless the same event exists already. For problems that every reconcile
    /// finds again.
    pub(crate) fn warn_once(
        &mut self,
        view: &dyn ClusterView,
        component: &'static str,
        object: &Object,
        reason: &str,
        message: String,
    ) {
        let message = shorten(&message);
        let is_same =
            |event: &Object| event::REASON.get(event) == reason && event::MESSAGE.get(event) == message;
        if !view.related(&ObjectLink::WarningsOfObject(object.uid().into())).iter().any(is_same) {
            self.warn(component, object, reason, message);
        }
    }

    fn push_event(
        &mut self,
        kind: EventType,
        component: &'static str,
        object: &Object,
        reason: &str,
        message: String,
    ) {
        self.push(Action::Record(EventRecord::new(object, component, kind, reason, shorten(&message))));
    }

    /// Like [`Plan::requeue`], for a point in time.
    pub(crate) fn requeue_at(&mut self, time: Timestamp, now: Timestamp) {
        self.requeue(Duration::try_from(time.duration_since(now)).unwrap_or_default());
    }

    /// Requeues the key after `delay`, or earlier if that was requested before.
    pub(crate) fn requeue(&mut self, delay: Duration) {
        self.requeue_after = Some(self.requeue_after.map_or(delay, |earlier| earlier.min(delay)));
    }
}
