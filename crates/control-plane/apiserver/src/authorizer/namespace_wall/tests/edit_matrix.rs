//! What the role `edit` can do, generated from the schema table: every field of every kind that it may write.
//!
//! `edit_matrix.txt` has each field that the wall closes, and each open one whose name suggests something outside the
//! namespace. A new release of Kubernetes adds its fields there, where somebody has to judge them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use expect_test::expect_file;
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_schema::schema_table::{self, FieldSchema, Scalar, Shape, TypeSchema};
use xebec_state::State;

use super::super::reach::{GuardedKind, ReachingField};
use super::{object, state_with};
use crate::fake::FakeApiServer;
use crate::{AccessRequest, Authorizer, Target, User};

/// Parts of the names of fields that may lead out of a namespace.
const SUSPICIOUS: [&str; 14] = [
    "host",
    "node",
    "namespace",
    "cluster",
    "class",
    "external",
    "loadbalancer",
    "priv",
    "profile",
    "linux",
    "sysctl",
    "server",
    "toleration",
    "volumename",
];
/// The host of another namespace, an address, and a class.
const TEXTS: [&str; 3] = ["shop.example", "192.0.2.1", "system-node-critical"];

/// Tries the fields of one kind.
struct FieldSearch<'a> {
    row: &'a Resource,
    state: &'a State,
    authorizer: Authorizer,
    /// Whether each field, such as `PodSpec.hostPID`, is closed.
    verdicts: BTreeMap<String, bool>,
}

impl FieldSearch<'_> {
    fn find(&self, mut value: Value) -> Vec<ReachingField> {
        value["kind"] = self.row.kind().into();
        value["metadata"]["namespace"] = "default".into();
        let kind = GuardedKind::from_resource(self.row.storage_name());
        kind.map(|kind| kind.find(&self.authorizer, self.state, &object(&value))).unwrap_or_default()
    }

    /// `embed` makes a whole object around a value of this type.
    fn visit(&mut self, schema: &TypeSchema, embed: &dyn Fn(Value) -> Value) {
        let without_fields = self.find(embed(json!({})));
        for field in schema.fields.iter().filter(|field| field.name != "status") {
            let name = field.name;
            let embed_item = |item: Value| embed(json!({name: wrap(&field.shape, item)}));
            let is_closed = samples(field).into_iter().any(|sample| {
                self.find(embed_item(sample)).iter().any(|reach| !without_fields.contains(reach))
            });
            let is_suspicious = schema.short_name() == "Volume"
                || SUSPICIOUS.iter().any(|part| name.to_lowercase().contains(part));
            if is_closed || is_suspicious {
                *self.verdicts.entry(format!("{}.{name}", schema.short_name())).or_default() |= is_closed;
            }
            if let Some(inner) = item_shape(&field.shape).struct_type() {
                self.visit(inner, &embed_item);
            }
        }
    }
}

fn item_shape(shape: &Shape) -> &Shape {
    match shape {
        Shape::List(item) | Shape::Map(item) => item_shape(item),
        Shape::Scalar(_) | Shape::Type(_) => shape,
    }
}

/// A value of the shape with one item.
fn wrap(shape: &Shape, item: Value) -> Value {
    match shape {
        Shape::List(inner) => json!([wrap(inner, item)]),
        Shape::Map(inner) => json!({"key": wrap(inner, item)}),
        Shape::Scalar(_) | Shape::Type(_) => item,
    }
}

fn samples(field: &FieldSchema) -> Vec<Value> {
    match item_shape(&field.shape) {
        Shape::Scalar(Scalar::Bool) => vec![true.into(), false.into()],
        Shape::Scalar(Scalar::Int32 | Scalar::Int64) => vec![0.into(), 80.into()],
        shape if shape.struct_type().is_some() => vec![json!({})],
        _ => field.values().chain(TEXTS).map(Value::from).collect(),
    }
}

#[tokio::test]
async fn each_field_that_edit_may_write_has_the_verdict_of_the_table() {
    let fixture = FakeApiServer::new().await;
    let binding = object(&json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
        "metadata": {"namespace": "default", "name": "edit"}, "roleRef": {"kind": "ClusterRole", "name": "edit"},
        "subjects": [{"kind": "User", "name": "jane"}]}));
    let target = Target::from_object(&binding).expect("a kind");
    fixture.server.create(&fixture.admin, &target, binding).await.expect("bound");
    let jane = User { name: "jane".into(), ..User::default() };
    let is_writable = |row: &Resource| {
        let namespace = if row.namespaced { "default" } else { "" };
        ["create", "update", "patch"].into_iter().any(|verb| {
            let request = AccessRequest::new(verb, row.group(), row.plural(), namespace, "");
            fixture.server.authorizer().allows(&fixture.server.state(), &jane, &request)
        })
    };
    let ingress = json!({"kind": "Ingress", "metadata": {"namespace": "shop", "name": "shop"},
        "spec": {"rules": [{"host": TEXTS[0]}]}});
    let state = state_with(&[("networking.k8s.io/ingresses", ingress)]);
    let mut kinds_by_field: BTreeMap<(bool, String), BTreeSet<&str>> = BTreeMap::new();
    let mut writable = BTreeSet::new();
    for row in resource_table::all().iter().filter(|row| is_writable(row)) {
        let schema = schema_table::for_group_kind(row.group(), row.version(), row.kind()).expect("a schema");
        let mut search =
            FieldSearch { row, state: &state, authorizer: Authorizer::default(), verdicts: BTreeMap::new() };
        search.visit(schema, &|value| value);
        writable.insert(row.kind());
        for (field, is_closed) in search.verdicts {
            kinds_by_field.entry((!is_closed, field)).or_default().insert(row.kind());
        }
    }
    let with_pods = writable
        .iter()
        .copied()
        .filter(|kind| *kind == "Pod" || xebec_model::pod::template_field(kind).is_some());
    let with_pods = BTreeSet::from_iter(with_pods);
    let names = |kinds: &BTreeSet<&str>| Vec::from_iter(kinds.iter().copied()).join(" ");
    let mut table = format!("writable: {}\nwith pods: {}\n\n", names(&writable), names(&with_pods));
    for ((is_open, field), kinds) in kinds_by_field {
        let kinds = match &kinds {
            all if *all == writable => "all writable".to_owned(),
            all if *all == with_pods => "all with pods".to_owned(),
            some => names(some),
        };
        writeln!(table, "{:7}{field:60} {kinds}", if is_open { "open" } else { "closed" }).expect("written");
    }
    expect_file!["edit_matrix.txt"].assert_eq(&table);
}
