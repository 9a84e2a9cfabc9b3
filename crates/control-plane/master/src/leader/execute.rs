//! Executes a controller's plan through the API server, fenced by the leader's term.

use futures::future::join_all;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apiserver::{ApiServer, DeleteOptions, Propagation, RequestContext, Target};
use xebec_controllers::Action;

use crate::leader::LeaderTerm;

/// The number of concurrent creates. Consecutive creates of a plan are independent.
const MAX_CONCURRENT_CREATES: usize = 32;

/// Executes the actions in order, consecutive creates concurrently. Stops at the first error.
///
/// Pods start slowly as in Kubernetes: one, then two, then four. The pods of a plan are alike, so a quota or a
/// policy that refuses them all sees only the first.
pub(crate) async fn execute(
    term: &LeaderTerm,
    component: &str,
    actions: Vec<Action>,
) -> Result<(), ApiError> {
    let api = &term.context.api;
    let context = RequestContext::system(component, term.number);
    let mut creates = Vec::new();
    let mut pod_batch = 1;
    for action in actions {
        if let Action::Create(object) = action {
            let is_pod = object.kind() == "Pod";
            creates.push(object);
            let batch = if is_pod { pod_batch } else { MAX_CONCURRENT_CREATES };
            if creates.len() < batch {
                continue;
            }
            if is_pod {
                pod_batch = (2 * pod_batch).min(MAX_CONCURRENT_CREATES);
            }
            create_all(api, &context, &mut creates).await?;
        } else {
            create_all(api, &context, &mut creates).await?;
            Box::pin(perform(term, &context, action)).await?;
        }
    }
    create_all(api, &context, &mut creates).await
}

/// Finds out whether the API server would accept a write, without making it.
pub(crate) async fn dry_run(term: &LeaderTerm, component: &str, action: Action) -> Result<(), ApiError> {
    let context = RequestContext { dry_run: true, ..RequestContext::system(component, term.number) };
    Box::pin(perform(term, &context, action)).await
}

/// Waits for every create, even if one fails. An abandoned create could still succeed after its key
/// was reconciled again.
async fn create_all(
    api: &ApiServer,
    context: &RequestContext,
    objects: &mut Vec<Object>,
) -> Result<(), ApiError> {
    let creates = objects.drain(..).map(|object| Box::pin(create(api, context, object)));
    join_all(creates).await.into_iter().collect()
}

async fn create(api: &ApiServer, context: &RequestContext, object: Object) -> Result<(), ApiError> {
    let (target, object) = resolve(api, object).await?;
    api.create(context, &target, object).await.map(drop)
}

async fn perform(term: &LeaderTerm, context: &RequestContext, action: Action) -> Result<(), ApiError> {
    let api = &term.context.api;
    match action {
        Action::Create(object) => create(api, context, object).await,
        Action::Update(object) => {
            let (target, object) = resolve(api, object).await?;
            api.update(context, &target, object).await.map(drop)
        }
        Action::UpdateSubresource(subresource, object) => {
            let (target, object) = resolve(api, object).await?;
            let target = target.subresource(subresource);
            api.update(context, &target, object).await.map(drop)
        }
        Action::OfferStatus(object) => {
            let (target, object) = resolve(api, object).await?;
            match api.update(context, &target.subresource("status"), object).await {
                // A change of the object brings a new plan.
                Err(error) if matches!(error.reason, Reason::Conflict | Reason::NotFound) => Ok(()),
                Err(error)
                    if matches!(error.reason, Reason::Forbidden | Reason::Invalid | Reason::BadRequest) =>
                {
                    tracing::warn!(%error, "a status was refused");
                    Ok(())
                }
                outcome => outcome.map(drop),
            }
        }
        Action::Scale { api_version, kind, scale } => {
            let kinds = api.kinds(&api.state());
            let row = kinds.by_kind(&api_version, &kind).ok_or_else(|| unknown_kind_error(&kind))?;
            let target = Target::object(row, scale.namespace(), scale.name()).subresource("scale");
            api.update(context, &target, scale).await.map(drop)
        }
        Action::Delete { resource, namespace, name, uid, grace_seconds, foreground } => {
            let kinds = api.kinds(&api.state());
            let row = kinds.by_storage_name(&resource).ok_or_else(|| unknown_kind_error(&resource))?;
            let options = DeleteOptions {
                grace_seconds: grace_seconds.map(u64::from),
                uid: Some(uid),
                propagation: if foreground { Propagation::Foreground } else { Propagation::Background },
                ..DeleteOptions::default()
            };
            match api.delete(context, &Target::object(row, &namespace, &name), &options).await {
                Err(error) if error.reason == Reason::NotFound => Ok(()),
                outcome => outcome.map(drop),
            }
        }
        Action::Record(event) => {
            term.events.record(context, &event).await;
            Ok(())
        }
    }
}

/// The target of an object, and the object in the target's version. Controllers see a custom object as
/// it is stored, perhaps in an earlier version.
async fn resolve(api: &ApiServer, object: Object) -> Result<(Target, Object), ApiError> {
    let kinds = api.kinds(&api.state());
    let row = kinds.stored_by_kind(object.api_version(), object.kind());
    let row = row.ok_or_else(|| unknown_kind_error(object.kind()))?;
    let object =
        if row.custom.is_some() { api.served_kinds().convert_one(row, object).await? } else { object };
    Ok((Target::object(row, object.namespace(), object.name()), object))
}

fn unknown_kind_error(kind: &str) -> ApiError {
    ApiError::new(Reason::InternalError, format!("a controller wrote an unknown kind: {kind}"))
}
