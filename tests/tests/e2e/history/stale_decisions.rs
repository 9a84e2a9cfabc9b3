//! On a lagging master's stale state, a write can look like a no-op. The master must still execute it.
//! Each test changes an object through one master, reverts the change through a second, and verifies the
//! result through another.

use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use xebec_json::{Value, json};
use xebec_rpc::v1::Target;
use xebec_tests::masters::Masters;

use super::master_connection::{MasterConnection, Protocol, RequestError};
use super::object_request::{ObjectRequest, Verb, config_map, config_map_with, data_with_value};

/// Attempts per case. About one in fifty hits a lagging master.
const ATTEMPTS: u64 = 60;
/// Attempts per case when the master is frozen during the write.
const FROZEN_ATTEMPTS: u64 = 5;
/// How often a case may start. A stall of the machine can cause an election, and so leave a write's outcome unknown.
const MAX_STARTS: u32 = 5;
/// How long a master may refuse requests, as it does during an election.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The value of each object before and after an attempt.
const BASELINE: u64 = 3;

/// How a write is reverted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UndoMethod {
    Patch,
    Put,
    Scale,
    /// Deletes an object that was terminating, was removed, and has been created again.
    Delete,
    /// Reverts nothing, but its response shows the state that it was based on.
    DryRun,
}

const CASES: [(UndoMethod, Protocol); 10] = [
    (UndoMethod::Patch, Protocol::Rest),
    (UndoMethod::Patch, Protocol::Grpc),
    (UndoMethod::Put, Protocol::Rest),
    (UndoMethod::Put, Protocol::Grpc),
    (UndoMethod::Scale, Protocol::Rest),
    (UndoMethod::Scale, Protocol::Grpc),
    (UndoMethod::Delete, Protocol::Rest),
    (UndoMethod::Delete, Protocol::Grpc),
    (UndoMethod::DryRun, Protocol::Rest),
    (UndoMethod::DryRun, Protocol::Grpc),
];

pub(crate) fn lagging_master_does_not_mistake_a_write_for_a_no_op() {
    let masters = Masters::three();
    let runtime = Runtime::new().expect("the runtime starts");
    let open = |name: &String| runtime.block_on(MasterConnection::open_patient(&masters, name));
    let connections: Vec<_> = masters.names().iter().map(open).collect();
    let cases = CASES.map(|(undo, protocol)| {
        let connections = connections.clone();
        runtime.spawn(async move { run_case(undo, protocol, |case| run_attempts(case, &connections)).await })
    });
    assert_no_lost_writes(
        cases.into_iter().map(|case| runtime.block_on(case).expect("the worker does not panic")),
    );
}

pub(crate) fn thawed_master_does_not_mistake_a_write_for_a_no_op() {
    let masters = Masters::three();
    let runtime = Runtime::new().expect("the runtime starts");
    let leader = masters.wait_for_leader();
    let frozen = masters.names().into_iter().find(|name| *name != leader).expect("there is a follower");
    let [to_leader, to_frozen] =
        [&leader, &frozen].map(|name| runtime.block_on(MasterConnection::open_patient(&masters, name)));
    let run_attempts = async |case: StaleCase| {
        case.prepare(&to_leader).await?;
        for attempt in 0..FROZEN_ATTEMPTS {
            masters.freeze(&frozen);
            let written = case.write(attempt, &to_leader).await;
            masters.thaw(&frozen);
            written?;
            case.revert(attempt, &to_frozen, &to_leader).await?;
        }
        Ok(())
    };
    assert_no_lost_writes(
        CASES.into_iter().map(|(undo, protocol)| runtime.block_on(run_case(undo, protocol, &run_attempts))),
    );
}

/// Why a case has ended early.
enum CaseError {
    LostWrite(String),
    /// The request may still take effect, so its object proves nothing any more.
    UnknownOutcome(String),
}

/// Runs the attempts of a case. After an unknown outcome, they start again with a new object.
async fn run_case<F: Future<Output = Result<(), CaseError>>>(
    undo: UndoMethod,
    protocol: Protocol,
    run_attempts: impl Fn(StaleCase) -> F,
) -> Result<(), String> {
    let mut unknown = Vec::new();
    for start in 0..MAX_STARTS {
        match run_attempts(StaleCase::new(undo, protocol, start)).await {
            Ok(()) => return Ok(()),
            Err(CaseError::LostWrite(message)) => return Err(message),
            Err(CaseError::UnknownOutcome(message)) => unknown.push(message),
        }
    }
    panic!("{undo:?} over {protocol:?}: too many unknown outcomes: {unknown:#?}");
}

/// Spreads the attempts over the masters, until one fails.
async fn run_attempts(case: StaleCase, masters: &[MasterConnection]) -> Result<(), CaseError> {
    case.prepare(&masters[0]).await?;
    for attempt in 0..ATTEMPTS {
        let master_at = |offset: u64| {
            &masters[usize::try_from(attempt + offset).expect("the index fits into usize") % masters.len()]
        };
        case.write(attempt, master_at(0)).await?;
        case.revert(attempt, master_at(1), master_at(2)).await?;
    }
    Ok(())
}

fn assert_no_lost_writes(cases: impl Iterator<Item = Result<(), String>>) {
    let lost: Vec<String> = cases.filter_map(Result::err).collect();
    assert!(
        lost.is_empty(),
        "writes are lost in {} of {} cases:\n{}",
        lost.len(),
        CASES.len(),
        lost.join("\n")
    );
}

/// One object and the way a write to it is reverted.
struct StaleCase {
    undo: UndoMethod,
    protocol: Protocol,
    target: Target,
}

impl StaleCase {
    fn new(undo: UndoMethod, protocol: Protocol, start: u32) -> Self {
        let name = format!("{undo:?}-{protocol:?}-{start}").to_lowercase();
        let target = if undo == UndoMethod::Scale { stateful_set(&name) } else { config_map(&name) };
        Self { undo, protocol, target }
    }

    async fn prepare(&self, master: &MasterConnection) -> Result<(), CaseError> {
        self.send(master, self.request(Verb::Create, self.object())).await?;
        if self.undo == UndoMethod::Delete {
            self.send(master, self.request(Verb::Delete, Value::Null)).await?;
        }
        Ok(())
    }

    /// Moves the object away from its baseline.
    async fn write(&self, attempt: u64, master: &MasterConnection) -> Result<(), CaseError> {
        if self.undo != UndoMethod::Delete {
            self.send(master, self.patch(BASELINE + 1 + attempt)).await?;
            return Ok(());
        }
        // Removing the finalizers completes the pending deletion.
        let released = json!({"metadata": {"finalizers": null}});
        self.send(master, self.request(Verb::Patch, released)).await?;
        self.send(master, self.request(Verb::Create, self.object())).await?;
        Ok(())
    }

    /// Reverts the write through `master`. Fails if `other` does not show the result.
    async fn revert(
        &self,
        attempt: u64,
        master: &MasterConnection,
        other: &MasterConnection,
    ) -> Result<(), CaseError> {
        let undo = match self.undo {
            UndoMethod::Patch | UndoMethod::Scale => self.patch(BASELINE),
            UndoMethod::Put => self.request(Verb::Put, self.object()),
            UndoMethod::Delete => self.request(Verb::Delete, Value::Null),
            UndoMethod::DryRun => self.request(Verb::Patch, json!({"data": {"other": "x"}})).into_dry_run(),
        };
        let response = self.send(master, undo).await?;
        let stored = self.send(other, self.request(Verb::Get, Value::Null)).await?;
        let is_consistent = match self.undo {
            UndoMethod::Patch | UndoMethod::Put => stored["data"] == data_with_value(BASELINE),
            UndoMethod::Scale => stored["spec"]["replicas"] == BASELINE,
            UndoMethod::Delete => stored["metadata"]["deletionTimestamp"].is_string(),
            UndoMethod::DryRun => response["data"]["value"] == stored["data"]["value"],
        };
        let Self { undo, protocol, .. } = self;
        if is_consistent {
            return Ok(());
        }
        Err(CaseError::LostWrite(format!(
            "{undo:?} over {protocol:?}, attempt {attempt}: returned {response}, stored {stored}"
        )))
    }

    async fn send(&self, master: &MasterConnection, request: ObjectRequest) -> Result<Value, CaseError> {
        let deadline = Instant::now() + REFUSAL_TIMEOUT;
        loop {
            match master.send(self.protocol, &request).await {
                Ok(object) => return Ok(object),
                Err(RequestError::NotExecuted(_)) if Instant::now() < deadline => {}
                Err(RequestError::Unknown(cause)) => {
                    return Err(CaseError::UnknownOutcome(format!("{request:?}: {cause}")));
                }
                Err(error) => panic!("{request:?}: {error:?}"),
            }
        }
    }

    fn request(&self, verb: Verb, body: Value) -> ObjectRequest {
        ObjectRequest::new(verb, self.target.clone(), body)
    }

    fn patch(&self, value: u64) -> ObjectRequest {
        if self.undo != UndoMethod::Scale {
            return self.request(Verb::Patch, json!({"data": data_with_value(value)}));
        }
        let target = Target { subresource: "scale".to_owned(), ..self.target.clone() };
        ObjectRequest::new(Verb::Patch, target, json!({"spec": {"replicas": value}}))
    }

    fn object(&self) -> Value {
        let name = &self.target.name;
        let mut object = config_map_with(name, BASELINE);
        match self.undo {
            UndoMethod::Delete => object["metadata"]["finalizers"] = json!(["tests.xebec.dev/held"]),
            UndoMethod::Scale => return stateful_set_with(name, BASELINE),
            UndoMethod::Patch | UndoMethod::Put | UndoMethod::DryRun => {}
        }
        object
    }
}

/// The set never gets beyond its first pod, since no node runs it.
fn stateful_set(name: &str) -> Target {
    let group = "apps".to_owned();
    let resource = "statefulsets".to_owned();
    Target { group, resource, ..config_map(name) }
}

fn stateful_set_with(name: &str, replicas: u64) -> Value {
    let labels = json!({"app": name});
    let containers = json!([{"name": "main", "image": "example.local/none:1"}]);
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name},
        "spec": {
            "serviceName": name, "replicas": replicas, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": containers}},
        },
    })
}
