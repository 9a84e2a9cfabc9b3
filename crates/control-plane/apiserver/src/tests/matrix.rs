//! The behavior that all kinds share, for every row of the resource table.

use std::sync::Arc;

use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

use super::samples::{sample, status};
use super::{TestServer, admin, api, events};
use crate::{DeleteOptions, ListOptions, Patch, RequestContext, Target, WatchKind};

/// A kind under test.
struct KindCase {
    api: TestServer,
    row: &'static Arc<Resource>,
    name: String,
}

impl KindCase {
    fn target(&self) -> Target {
        Target::object(self.row, "default", &self.name)
    }

    fn collection(&self) -> Target {
        Target::collection(self.row, "default")
    }

    async fn create(&self) -> Object {
        let mut object = sample(self.row, "first");
        // Owners are tracked only for an object whose creator owns a field.
        object.set(&["metadata", "annotations", "owned"], "yes");
        let created = self.api.0.create(&admin(), &self.collection(), object).await;
        created.unwrap_or_else(|error| panic!("create {}: {error}", self.row.kind()))
    }

    async fn patch(&self, target: &Target, patch: Value) -> Object {
        let patched = self.api.0.patch(&admin(), target, &Patch::Merge(patch)).await;
        patched.unwrap_or_else(|error| panic!("patch {}: {error}", self.row.kind()))
    }

    async fn get(&self) -> Result<Object, Reason> {
        self.api.0.get(&admin(), &self.target()).await.map_err(|error| error.reason)
    }
}

/// Runs a check on a fresh server for every kind.
async fn for_every_row(check: impl AsyncFn(KindCase)) {
    for row in resource_table::all() {
        let name = sample(row, "first").name().to_owned();
        check(KindCase { api: api().await, row, name }).await;
    }
}

#[tokio::test(start_paused = true)]
async fn every_kind_can_be_created() {
    let api = api().await;
    let mut refused = Vec::new();
    for row in resource_table::all() {
        // Kinds that share their stored objects also share their names.
        let name = if row.stored_as.is_some() { "second" } else { "first" };
        let created = api.0.create(&admin(), &Target::collection(row, "default"), sample(row, name)).await;
        refused.extend(created.err().map(|error| error.message));
    }
    assert_eq!(refused, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn every_version_passes_a_dry_run() {
    let api = api().await;
    for row in resource_table::all_versions() {
        let kind = row.kind();
        let context = RequestContext { dry_run: true, ..admin() };
        api.0.create(&context, &Target::collection(row, "default"), sample(row, "first")).await.expect(kind);
    }
}

#[tokio::test(start_paused = true)]
async fn create_completes_the_metadata() {
    for_every_row(async |row: KindCase| {
        let kind = row.row.kind();
        let mut request = sample(row.row, "first");
        request.set(&["metadata", "uid"], "mine");
        request.set(&["metadata", "generation"], 9);
        request.set(&["metadata", "deletionTimestamp"], "2026-11-24T10:00:00Z");
        let dry = RequestContext { dry_run: true, ..admin() };
        let dry_run_result = row.api.0.create(&dry, &row.collection(), request.clone()).await.expect(kind);
        assert_eq!(
            (dry_run_result.name(), dry_run_result.resource_version()),
            (row.name.as_str(), ""),
            "{kind}"
        );
        assert_eq!(row.get().await, Err(Reason::NotFound), "{kind}: a dry run leaves nothing");

        let created = row.api.0.create(&admin(), &row.collection(), request.clone()).await.expect(kind);
        assert!(created.uid().starts_with("00000000-"), "{kind}: {}", created.uid());
        assert_eq!(created.text(&["metadata", "creationTimestamp"]), "2026-11-24T10:00:00Z", "{kind}");
        assert_eq!(created.generation(), if kind == "CSIDriver" { 0 } else { 1 }, "{kind}");
        assert!(!created.is_terminating(), "{kind}");
        let namespace = if row.row.namespaced { "default" } else { "" };
        assert_eq!(created.namespace(), namespace, "{kind}");
        let owners = created.get(&["metadata", "managedFields"]).and_then(Value::as_array).map(Vec::len);
        assert!(owners.unwrap_or_default() <= 1, "{kind}");
        assert_eq!(row.get().await, Ok(created.clone()), "{kind}: get returns the created object");
        let page = row.api.0.list(&admin(), &row.collection(), &ListOptions::default()).await.expect(kind);
        assert!(page.items.contains(&created), "{kind}");

        let again = row.api.0.create(&admin(), &row.collection(), request).await.expect_err(kind);
        assert_eq!(again.reason, Reason::AlreadyExists, "{kind}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn generated_names_are_completed() {
    for_every_row(async |row: KindCase| {
        let mut request = sample(row.row, "first");
        request.remove(&["metadata", "name"]);
        request.set(&["metadata", "generateName"], "made-");
        let Ok(created) = row.api.0.create(&admin(), &row.collection(), request).await else {
            // The names of these kinds are derived from other fields.
            assert!(
                ["IPAddress", "CustomResourceDefinition", "APIService"].contains(&row.row.kind()),
                "{}",
                row.row.kind()
            );
            return;
        };
        assert!(created.name().starts_with("made-") && created.name().len() == 10, "{}", created.name());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unknown_fields_are_refused() {
    for_every_row(async |row: KindCase| {
        let kind = row.row.kind();
        let mut request = sample(row.row, "first");
        request.set(&["metadata", "lables"], json!({}));
        let error = row.api.0.create(&admin(), &row.collection(), request).await.expect_err(kind);
        assert_eq!(
            (error.reason, error.causes[0].field.as_str()),
            (Reason::Invalid, "metadata.lables"),
            "{kind}"
        );
        assert_eq!(error.causes[0].message, "unknown field (did you mean \"labels\"?)", "{kind}");
        let mut invalid = sample(row.row, "first");
        invalid.set(&["kind"], "Nonsense");
        let error = row.api.0.create(&admin(), &row.collection(), invalid).await.expect_err(kind);
        assert_eq!(error.reason, Reason::BadRequest, "{kind}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn updates_apply_to_the_given_version_only() {
    for_every_row(async |row: KindCase| {
        let kind = row.row.kind();
        let created = row.create().await;
        let unchanged = row.api.0.update(&admin(), &row.target(), created.clone()).await.expect(kind);
        assert_eq!(unchanged, created, "{kind}: nothing changed, nothing is written");

        let mut newer = created.clone();
        newer.set(&["metadata", "labels", "a"], "b");
        newer.set(&["metadata", "generation"], 5);
        newer.set(&["metadata", "creationTimestamp"], created.text(&["metadata", "creationTimestamp"]));
        let newer = row.api.0.update(&admin(), &row.target(), newer).await.expect(kind);
        assert_ne!(newer.resource_version(), created.resource_version(), "{kind}");
        assert_eq!(newer.generation(), created.generation(), "{kind}: labels do not change the generation");
        assert_eq!(newer.uid(), created.uid(), "{kind}");

        let stale = row.api.0.update(&admin(), &row.target(), created.clone()).await.expect_err(kind);
        assert_eq!(stale.reason, Reason::Conflict, "{kind}");
        let mut other = sample(row.row, "first");
        other.set(&["metadata", "uid"], "somebody-else");
        let other = row.api.0.update(&admin(), &row.target(), other).await.expect_err(kind);
        assert_eq!(other.reason, Reason::Conflict, "{kind}");
        let patch =
            json!({"metadata": {"resourceVersion": created.resource_version(), "labels": {"a": "c"}}});
        let stale = row.api.0.patch(&admin(), &row.target(), &Patch::Merge(patch)).await.expect_err(kind);
        assert_eq!(stale.reason, Reason::Conflict, "{kind}");
        let patched = row.patch(&row.target(), json!({"metadata": {"labels": {"a": null, "c": "d"}}})).await;
        assert_eq!(
            patched.labels().filter(|(key, _)| key.len() == 1).collect::<Vec<_>>(),
            [("c", "d")],
            "{kind}"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn status_subresource_is_written_separately() {
    for_every_row(async |row: KindCase| {
        let kind = row.row.kind();
        if !row.row.has_subresource("status") {
            return;
        }
        let created = row.create().await;
        let status = status(row.row, "first");
        let target = row.target().subresource("status");
        let both = json!({"status": status, "metadata": {"labels": {"a": "b"}}});
        let main = row.patch(&row.target(), both.clone()).await;
        assert_eq!(main.get(&["status"]), created.get(&["status"]), "{kind}: a main write keeps the status");
        let reported = row.patch(&target, both).await;
        for (field, value) in status.as_object().expect("a map") {
            assert_eq!(reported.get(&["status", field]), Some(value), "{kind}");
        }
        assert_eq!(reported.generation(), main.generation(), "{kind}");
        assert_eq!(reported.get(&["spec"]), main.get(&["spec"]), "{kind}");
        let metadata = json!({"labels": {"a": null, "c": "d"}, "annotations": {"e": "f"}, "generation": 9});
        let changed = row.patch(&target, json!({"metadata": metadata})).await;
        let labels: Vec<_> = changed.labels().filter(|(key, _)| key.len() == 1).collect();
        // As in the strategies of Kubernetes, most kinds accept the change.
        let (label, annotation) = match kind {
            "APIService"
            | "CustomResourceDefinition"
            | "FlowSchema"
            | "PriorityLevelConfiguration"
            | "ResourceClaim"
            | "ServiceCIDR"
            | "ValidatingAdmissionPolicy"
            | "VolumeAttachment" => (("a", "b"), None),
            "Deployment" => (("a", "b"), Some("f")),
            _ => (("c", "d"), Some("f")),
        };
        assert_eq!((labels, changed.annotation("e")), (vec![label], annotation), "{kind}");
        assert_eq!(changed.generation(), main.generation(), "{kind}");
        let invalid = json!({"metadata": {"labels": {"no label": "d"}}});
        let refused = row.api.0.patch(&admin(), &target, &Patch::Merge(invalid)).await;
        assert_eq!(
            refused.is_err(),
            annotation.is_some() && label.0 == "c",
            "{kind}: labels are validated if they are applied"
        );
        let fields = reported.get(&["metadata", "managedFields"]).and_then(Value::as_array).expect(kind);
        assert!(fields.iter().any(|entry| entry.get("subresource") == Some(&json!("status"))), "{kind}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn finalizers_delay_deletion_and_watchers_see_each_step() {
    for_every_row(async |row: KindCase| {
        let kind = row.row.kind();
        let before = row.api.0.state().revision();
        let mut request = sample(row.row, "first");
        request.set(&["metadata", "finalizers"], json!(["example.com/wait"]));
        row.api.0.create(&admin(), &row.collection(), request).await.expect(kind);
        let invalid = DeleteOptions { uid: Some("other".into()), ..DeleteOptions::default() };
        let error = row.api.0.delete(&admin(), &row.target(), &invalid).await.expect_err(kind);
        assert_eq!(error.reason, Reason::Conflict, "{kind}");

        let terminating =
            row.api.0.delete(&admin(), &row.target(), &DeleteOptions::default()).await.expect(kind);
        assert!(terminating.is_terminating(), "{kind}");
        let again = row.api.0.delete(&admin(), &row.target(), &DeleteOptions::default()).await.expect(kind);
        assert_eq!(again, terminating, "{kind}: a second delete changes nothing");
        let more = json!({"metadata": {"finalizers": ["example.com/wait", "example.com/more"]}});
        assert!(row.api.0.patch(&admin(), &row.target(), &Patch::Merge(more)).await.is_err(), "{kind}");

        row.patch(&row.target(), json!({"metadata": {"finalizers": null}})).await;
        if row.row.kind() == "Namespace" {
            let mut empty = row.get().await.expect(kind);
            empty.set(&["spec", "finalizers"], json!([]));
            row.api.0.update(&admin(), &row.target().subresource("finalize"), empty).await.expect(kind);
        }
        assert_eq!(row.get().await, Err(Reason::NotFound), "{kind}");
        let mut seen: Vec<_> = events(&row.api, &row.collection(), "", before).await;
        seen.retain(|(_, name)| *name == row.name);
        seen.dedup();
        let kinds: Vec<_> = seen.iter().map(|(kind, _)| *kind).collect();
        assert_eq!(kinds, [WatchKind::Added, WatchKind::Modified, WatchKind::Deleted], "{kind}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn scope_is_checked() {
    for_every_row(async |row: KindCase| {
        let kind = row.row.kind();
        if row.row.namespaced {
            let nowhere = Target::collection(row.row, "nowhere");
            let mut request = sample(row.row, "first");
            request.remove(&["metadata", "namespace"]);
            let error = row.api.0.create(&admin(), &nowhere, request).await.expect_err(kind);
            assert_eq!(error.message, "namespaces \"nowhere\" not found", "{kind}");
            let elsewhere = Target::collection(row.row, "kube-system");
            let error =
                row.api.0.create(&admin(), &elsewhere, sample(row.row, "first")).await.expect_err(kind);
            assert_eq!(error.reason, Reason::BadRequest, "{kind}");
            let everywhere = Target::collection(row.row, "");
            let error =
                row.api.0.create(&admin(), &everywhere, sample(row.row, "first")).await.expect_err(kind);
            assert_eq!(error.reason, Reason::BadRequest, "{kind}");
        } else {
            let version = row.row.version();
            let request = Target::new(row.row.group(), version, row.row.plural(), "default", "a", "");
            assert_eq!(request.err().map(|error| error.reason), Some(Reason::BadRequest), "{kind}");
        }
    })
    .await;
}
