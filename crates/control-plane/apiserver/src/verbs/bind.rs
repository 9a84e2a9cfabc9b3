//! Binds pods to nodes: one through the subresource `binding`, or many in one transaction for the
//! scheduler.
//!
//! A pod that cannot be bound does not block the others: the transaction is decided again without
//! it.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use futures::future::{BoxFuture, join_all};
use xebec_apimachinery::error::{ApiError, FieldError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::{binding, condition, object, pod};
use xebec_state::{Key, Precondition, State, Transaction};

use super::{read, revision};
use crate::object_rules::metadata;
use crate::pipeline::{AdmissionContext, Selectors, WriteDecision, WriteRequest, audit};
use crate::store::codec;
use crate::{ApiServer, Binding, RequestContext, Target, Verb};

/// The number of bindings in a transaction.
const BATCH_SIZE: usize = 512;

type BindResult = Result<(), ApiError>;

impl ApiServer {
    /// Binds many pods and returns a result for each.
    pub fn bind_many<'a>(
        &'a self,
        ctx: &'a RequestContext,
        bindings: &'a [Binding],
    ) -> BoxFuture<'a, Vec<BindResult>> {
        Box::pin(async move {
            let mut outcomes = Vec::with_capacity(bindings.len());
            for batch in bindings.chunks(BATCH_SIZE) {
                let probe = pod_target(&batch[0]);
                if self.admission_control().has_dynamic_admission(&probe) {
                    let creates: Vec<_> =
                        batch.iter().map(|binding| Box::pin(self.bind_one(ctx, binding))).collect();
                    outcomes.extend(join_all(creates).await);
                    continue;
                }
                let handler = self.commit_bindings(ctx, batch);
                match self.run(ctx, Verb::Create, &probe, Selectors::default(), handler).await {
                    Ok(batch) => outcomes.extend(batch),
                    Err(error) => outcomes.extend(batch.iter().map(|_| Err(error.clone()))),
                }
            }
            outcomes
        })
    }

    /// Binds a pod as another scheduler would, so that webhooks and policies see its Binding.
    async fn bind_one(&self, ctx: &RequestContext, binding: &Binding) -> BindResult {
        let body =
            json!({"metadata": {"uid": binding.uid}, "target": {"kind": "Node", "name": binding.node}});
        self.create(ctx, &pod_target(binding), Object::from_typed(&body)).await.map(drop)
    }

    /// Creates a binding through the subresource `binding`.
    pub(super) async fn create_binding(
        &self,
        ctx: &RequestContext,
        target: &Target,
        body: &Object,
    ) -> Result<Object, ApiError> {
        target.check_name()?;
        let kind = binding::target::KIND.get(body);
        let node = binding::target::NAME.get(body);
        if !matches!(kind, "" | "Node") || node.is_empty() {
            let cause = FieldError::required(binding::target::NAME.to_string(), "the name of a Node");
            return Err(ApiError::invalid("", "Binding", &target.name, vec![cause]));
        }
        let binding = Binding {
            namespace: target.namespace.clone(),
            name: target.name.clone(),
            uid: body.uid().to_owned(),
            node: node.to_owned(),
        };
        let outcomes = self.commit_bindings(ctx, &[binding]).await?;
        outcomes.into_iter().collect::<Result<Vec<()>, _>>()?;
        Ok(Object::from_typed(&json!({"apiVersion": "v1", "kind": "Status", "status": "Success"})))
    }

    async fn commit_bindings(
        &self,
        ctx: &RequestContext,
        bindings: &[Binding],
    ) -> Result<Vec<BindResult>, ApiError> {
        let decide = |state| ready(Ok(self.decide_bindings(ctx, bindings, &state)));
        self.proposer().commit(ctx, decide).await
    }

    fn decide_bindings(
        &self,
        ctx: &RequestContext,
        bindings: &[Binding],
        state: &Arc<State>,
    ) -> WriteDecision<Vec<BindResult>> {
        let mut transaction = Transaction::default();
        let mut nodes: BTreeMap<&str, Key> = BTreeMap::new();
        let mut outcomes = Vec::with_capacity(bindings.len());
        for binding in bindings {
            let target = pod_target(binding);
            let node = Key::new("nodes", "", &binding.node);
            let write = WriteRequest::new(self.admission_control(), ctx, &target);
            let outcome = bind(&write.on(state), binding, &node).map(|(pod, at)| {
                if !ctx.is_from_client() {
                    nodes.insert(&binding.node, node);
                }
                transaction.preconditions.push(Precondition::AtRevision(target.key(), at));
                transaction.operations.push(codec::put(target.key(), &pod));
            });
            if let Err(error) = &outcome {
                audit::record(ctx, Verb::Create, &target, Some(error));
            }
            outcomes.push(outcome);
        }
        transaction.preconditions.extend(nodes.into_values().map(Precondition::Exists));
        WriteDecision { transaction, finish: Box::new(move |_| outcomes) }
    }
}

fn pod_target(binding: &Binding) -> Target {
    subresource_of(&binding.namespace, &binding.name)
}

/// The bound pod, and the revision at which it was read.
fn bind(admission: &AdmissionContext<'_>, binding: &Binding, node: &Key) -> Result<(Object, u64), ApiError> {
    let old = read(admission.state, admission.target)?;
    let conflict = |detail: String| Err(admission.target.conflict(&detail));
    metadata::check_uid(admission, Some(binding.uid.as_str()).filter(|uid| !uid.is_empty()), &old)?;
    if old.is_terminating() {
        return conflict(format!("pod {} is being deleted, cannot be assigned to a host", old.name()));
    }
    if !pod::spec::SCHEDULING_GATES.get(&old).is_empty() {
        return conflict(format!("pod {} has non-empty .spec.schedulingGates", old.name()));
    }
    let bound = pod::spec::NODE_NAME.get(&old);
    if !bound.is_empty() {
        return conflict(format!("pod {} is already assigned to node {bound:?}", old.name()));
    }
    // As in Kubernetes, a client may name any node. The scheduler must learn that its node has gone.
    if !admission.ctx.is_from_client() && admission.state.get(node).is_none() {
        return Err(ApiError::new(Reason::NotFound, format!("nodes {:?} not found", binding.node)));
    }
    let read_at = revision(&old);
    let mut pod = old;
    // With a resourceVersion, encoding would copy the pod.
    object::metadata::RESOURCE_VERSION.remove(&mut pod);
    pod::spec::NODE_NAME.set(&mut pod, binding.node.as_str());
    pod::status::NOMINATED_NODE_NAME.remove(&mut pod);
    set_scheduled(&mut pod, &rfc3339(admission.now));
    Ok((pod, read_at))
}

fn set_scheduled(pod: &mut Object, time: &str) {
    pod::status::CONDITIONS.retain(pod, |entry| condition::TYPE.get(entry) != "PodScheduled");
    let scheduled = json!({"type": "PodScheduled", "status": "True", "lastTransitionTime": time});
    pod::status::CONDITIONS.push(pod, scheduled);
}

/// The subresource `binding` of a pod.
pub(super) fn subresource_of(namespace: &str, pod: &str) -> Target {
    let row = resource_table::stored_kind(pod::KIND);
    Target::object(row, namespace, pod).subresource("binding")
}
