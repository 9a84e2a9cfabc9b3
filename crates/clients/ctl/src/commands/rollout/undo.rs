//! `rollout undo`: restores the pod template of an older revision. A Deployment keeps it in a ReplicaSet, a
//! DaemonSet or StatefulSet in the patch of a ControllerRevision.

use anyhow::{Result, anyhow};
use xebec_apimachinery::object::Object;
use xebec_client::Patch;
use xebec_kinds::resource::Resource;
use xebec_model::controller_revision;
use xebec_model::workload::spec::TEMPLATE;
use xebec_schema::equality::is_same_template;

use super::history;
use crate::session::Session;
use crate::session::update::retry_on_conflict;

/// Restores a revision. Returns the message to print.
pub(super) async fn run(
    session: &Session,
    resource: &'static Resource,
    name: &str,
    to_revision: i64,
) -> Result<&'static str> {
    retry_on_conflict(async || {
        let mut object = session.client.get(resource, &session.namespace, name).await?;
        let revisions = history::revisions(session, resource, &object).await?;
        let stored = find_revision(&revisions, to_revision)?;
        let template =
            history::template(stored).ok_or_else(|| anyhow!("revision {} has no template", stored.name()))?;
        if TEMPLATE.json(&object).is_some_and(|current| is_same_template(current, template.json())) {
            return Ok("skipped rollback (current template already matches)");
        }
        if let Some(data) = controller_revision::DATA.json(stored) {
            let patch = Patch::Strategic(data.clone());
            session.client.patch(resource, &session.namespace, name, &patch).await?;
            return Ok("rolled back");
        }
        TEMPLATE.set(&mut object, template);
        session.client.update(resource, &object).await?;
        Ok("rolled back")
    })
    .await
}

/// Finds a revision by number. 0 selects the revision before the newest. The list is sorted by number.
fn find_revision(revisions: &[(i64, Object)], to_revision: i64) -> Result<&Object> {
    let found = match to_revision {
        0 => revisions.iter().rev().nth(1),
        _ => revisions.iter().find(|(number, _)| *number == to_revision),
    };
    found.map(|(_, stored)| stored).ok_or_else(|| {
        let available: Vec<String> = revisions.iter().rev().map(|(number, _)| number.to_string()).collect();
        let available = if available.is_empty() { "none".to_owned() } else { available.join(", ") };
        let problem = if to_revision == 0 {
            "there is no earlier revision".to_owned()
        } else {
            format!("there is no revision {to_revision}")
        };
        anyhow!("{problem}; available revisions: {available}")
    })
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};
    use xebec_model::well_known::POD_TEMPLATE_HASH;

    use super::*;

    fn object(value: &Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("valid object")
    }

    fn set(revision: i64) -> (i64, Object) {
        let labels = json!({"app": "web", POD_TEMPLATE_HASH: "x"});
        let template = json!({"metadata": {"labels": labels}, "spec": {"n": revision}});
        (revision, object(&json!({"spec": {"template": template}})))
    }

    #[test]
    fn selects_the_previous_or_the_named_revision() {
        let sets = [set(2), set(7), set(10)];
        let selected = |sets: &[(i64, Object)], to_revision| {
            find_revision(sets, to_revision).map(history::template).map_err(|error| error.to_string())
        };
        let expected =
            |n: i64| Ok(Some(json!({"metadata": {"labels": {"app": "web"}}, "spec": {"n": n}}).into()));
        assert_eq!(selected(&sets, 0), expected(7));
        assert_eq!(selected(&sets, 2), expected(2));
        assert_eq!(
            selected(&sets, 9),
            Err("there is no revision 9; available revisions: 10, 7, 2".to_owned())
        );
        assert_eq!(
            selected(&sets[..1], 0),
            Err("there is no earlier revision; available revisions: 2".to_owned())
        );
    }

    #[test]
    fn the_template_excludes_the_patch_directive() {
        let template = json!({"$patch": "replace", "spec": {"n": 1}});
        let revision = object(&json!({"data": {"spec": {"template": template}}, "revision": 1}));
        assert_eq!(history::template(&revision), Some(json!({"spec": {"n": 1}}).into()));
        assert_eq!(history::template(&object(&json!({"data": {}}))), None);
    }
}
