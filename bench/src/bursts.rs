//! Whether a master's memory follows what it stores: a minute after a burst, and a minute after the deletion.
//!
//! One master gets pods, and another gets generated definitions in the number and size of those of popular charts.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use anyhow::Result;
use http::Method;
use xebec_json::{Map, Value, json};

use crate::BenchOptions;
use crate::api::connection::ApiRequest;
use crate::api::samples::SampleKind;
use crate::api::workload::{self, CREATED, create, post, send_all};
use crate::masters::{MasterGroup, OBJECT_BYTES_METRIC, POLL_INTERVAL};
use crate::report::{Report, goal_status};

const PODS: usize = 30_000;
const DEFINITIONS: usize = 173;
const CUSTOM_OBJECTS: usize = 2400;
const DEFINITIONS_PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/// With this many fields on each of three levels, a definition has 120 KB.
const FIELDS_PER_LEVEL: usize = 8;
const CLIENTS: usize = 16;
const REST: Duration = Duration::from_secs(60);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "Resident memory of a master, a minute later",
        &["after", "stored MiB", "peak MiB", "MiB", "goal MiB", ""],
    );
    measure_pods(&MasterGroup::boot(&options.xebec, 1).await?, report).await?;
    measure_definitions(&MasterGroup::boot(&options.xebec, 1).await?, report).await
}

async fn measure_pods(master: &MasterGroup, report: &mut Report) -> Result<()> {
    workload::fill(&master.endpoint(0)?, 0).await?;
    send(master, PODS, |number| create(SampleKind::Pod, CREATED, &format!("p{number}"))).await?;
    add_row(master, report, format!("{PODS} pods")).await?;
    send(master, PODS, |number| delete(format!("{}/p{number}", SampleKind::Pod.collection(CREATED)))).await?;
    add_row(master, report, "their deletion".to_owned()).await
}

async fn measure_definitions(master: &MasterGroup, report: &mut Report) -> Result<()> {
    send(master, DEFINITIONS, |number| post(DEFINITIONS_PATH.into(), &definition(number))).await?;
    let mut connection = master.endpoint(0)?.connect().await?;
    for number in 0..DEFINITIONS {
        let established = async {
            while connection.call(ApiRequest::get(collection(number))).await.is_err() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(REST, established).await?;
    }
    send(master, CUSTOM_OBJECTS, |number| {
        let object = json!({"metadata": {"name": format!("o{number}")}, "field0": {"field0": {"field0": "x".repeat(2000)}}});
        post(collection(number % DEFINITIONS), &object)
    })
    .await?;
    send(master, 2, |number| ApiRequest::get(format!("/openapi/v{}", number + 2))).await?;
    add_row(master, report, format!("{DEFINITIONS} definitions, {CUSTOM_OBJECTS} objects and OpenAPI"))
        .await?;
    send(master, DEFINITIONS, |number| delete(format!("{DEFINITIONS_PATH}/ships.{}", group(number)))).await?;
    add_row(master, report, "their deletion".to_owned()).await
}

async fn send(master: &MasterGroup, count: usize, request: fn(usize) -> ApiRequest) -> Result<()> {
    let connections = master.endpoint(0)?.connect_many(CLIENTS).await?;
    send_all(connections, move |number| (number < count).then(|| request(number))).await.map(drop)
}

async fn add_row(master: &MasterGroup, report: &mut Report, after: String) -> Result<()> {
    tokio::time::sleep(REST).await;
    let peak = master.processes[0].peak_mib()?;
    let resident = master.processes[0].rss_mib()?;
    let stored = master.metric(OBJECT_BYTES_METRIC).await? / f64::from(1 << 20);
    let goal = 2.0 * stored + 40.0;
    let figures = [stored, peak, resident, goal].map(|mib| format!("{mib:.0}"));
    report.add_row(std::iter::once(after).chain(figures).chain([goal_status(resident, goal)]));
    Ok(())
}

fn delete(path: String) -> ApiRequest {
    ApiRequest { method: Method::DELETE, ..ApiRequest::get(path) }
}

fn group(number: usize) -> String {
    format!("g{number}.bench.example")
}

fn collection(number: usize) -> String {
    format!("/apis/{}/v1/namespaces/default/ships", group(number))
}

fn definition(number: usize) -> Value {
    let version =
        json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema(3)}});
    json!({"metadata": {"name": format!("ships.{}", group(number))},
        "spec": {"group": group(number), "scope": "Namespaced", "names": {"plural": "ships", "kind": "Ship"}, "versions": [version]}})
}

/// Descriptions are most of a real definition. Random ones compress worse than real ones.
fn schema(levels: usize) -> Value {
    let description: String =
        (0..10).map(|_| format!("{:015x} ", RandomState::new().hash_one(levels) >> 4)).collect();
    if levels == 0 {
        return json!({"type": "string", "description": description});
    }
    let properties: Map =
        (0..FIELDS_PER_LEVEL).map(|number| (format!("field{number}"), schema(levels - 1))).collect();
    json!({"type": "object", "description": description, "properties": properties})
}
