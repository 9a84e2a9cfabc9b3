//! Schedules the probes of one run: first the startup probe, then readiness and liveness in parallel, each
//! with its own thresholds.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use xebec_apimachinery::excerpt::shorten;
use xebec_messages::probe::{PROBE_FAILED, ProbeKind};
use xebec_model::{Container, Probe, container, probe};

use super::attempt::{ProbeError, ProbeTarget, seconds, try_once};
use super::success::ProbeSuccess;
use crate::pod::model::{InitialProbeState, MAX_MESSAGE_BYTES, WorkerMessage};

/// The first pause between attempts while a container starts. It is short, so that the container is ready
/// soon after its first success.
const FIRST_PAUSE: Duration = Duration::from_millis(5);

/// How long a container may take to become ready without a warning.
const MIN_START_TIME: Duration = Duration::from_secs(5);

/// Runs the probes of one run, and sends their results to the worker.
pub(super) async fn run_probes(
    target: ProbeTarget,
    container: Container,
    initial: InitialProbeState,
    messages: mpsc::Sender<WorkerMessage>,
) {
    let prober = ContainerProber { target, container, initial, since: Instant::now(), messages };
    if !initial.started
        && let Some(probe) = container::STARTUP_PROBE.find(&prober.container)
    {
        if !prober.probe_until("Startup", probe, ProbeGoal::Success).await {
            prober.report_run_failure(ProbeKind::Startup.check(), probe).await;
            return;
        }
        prober.send(WorkerMessage::StartupSucceeded { run: prober.target.run.clone() }).await;
        if !container::READINESS_PROBE.is_set(&prober.container) {
            prober.report_readiness(true).await;
        }
    }
    let readiness = async {
        match container::READINESS_PROBE.find(&prober.container) {
            Some(probe) => prober.run_readiness(probe).await,
            None => std::future::pending().await,
        }
    };
    let liveness = async {
        if let Some(probe) = container::LIVENESS_PROBE.find(&prober.container) {
            // No program answers in its first moment. The kubelet's first probe also comes up to a period later.
            if probe::INITIAL_DELAY_SECONDS.get(probe) == 0 {
                sleep(period(probe).saturating_sub(prober.age())).await;
            }
            prober.probe_until("Liveness", probe, ProbeGoal::TooManyFailures).await;
            prober.report_run_failure(ProbeKind::Liveness.check(), probe).await;
        }
    };
    tokio::join!(readiness, liveness);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ProbeGoal {
    Success,
    TooManyFailures,
}

struct ContainerProber {
    target: ProbeTarget,
    container: Container,
    initial: InitialProbeState,
    /// When the probes started.
    since: Instant,
    messages: mpsc::Sender<WorkerMessage>,
}

impl ContainerProber {
    /// How long the container has been running.
    fn age(&self) -> Duration {
        self.initial.age + self.since.elapsed()
    }

    async fn initial_delay(&self, probe: &Probe) {
        sleep(seconds(probe::INITIAL_DELAY_SECONDS.find(probe), 0).saturating_sub(self.age())).await;
    }

    /// Repeats an attempt that the node cannot run, once in each period. As with the kubelet, it does not count.
    async fn attempt(&self, kind: &'static str, probe: &Probe) -> Result<(), String> {
        let outcome = loop {
            let started_at = std::time::Instant::now();
            match try_once(&self.target, &self.container, probe).await {
                Ok(success) => break Ok(success),
                Err(_) if self.target.runtime.was_paused_since(&self.target.pod_uid, started_at) => {
                    tracing::debug!(
                        run = self.target.run,
                        kind,
                        "a probe has failed during the pause of a backup"
                    );
                }
                Err(ProbeError::Failed(message)) => break Err(message),
                Err(ProbeError::NotRun(cause)) => {
                    self.warn(format!("{kind} probe could not run: {cause}")).await
                }
            }
            sleep(period(probe)).await;
        };
        self.target.counters.count_probe(
            &self.target.pod_uid,
            container::NAME.get(&self.container),
            kind,
            outcome.is_ok(),
        );
        if let ProbeSuccess::WithWarning(warning) = outcome? {
            self.warn(format!("{kind} probe warning: {warning}")).await;
        }
        Ok(())
    }

    /// Probes until the goal is reached. Returns whether that was a success, not too many failures in a row.
    async fn probe_until(&self, kind: &'static str, probe: &Probe, goal: ProbeGoal) -> bool {
        self.initial_delay(probe).await;
        let mut failures = 0;
        loop {
            let started_at = Instant::now();
            match self.attempt(kind, probe).await {
                Ok(()) if goal == ProbeGoal::Success => return true,
                Ok(()) => failures = 0,
                Err(message) => {
                    failures += 1;
                    self.report_probe_failure(kind, &message).await;
                    if failures >= probe::FAILURE_THRESHOLD.find(probe).unwrap_or(3) {
                        return false;
                    }
                }
            }
            self.sleep_until_next_try(probe, started_at).await;
        }
    }

    /// Sleeps until the next period. Periods count from the start of an attempt, so that slow probes are not
    /// made less often.
    async fn sleep_until_next_try(&self, probe: &Probe, started_at: Instant) {
        sleep(period(probe).saturating_sub(started_at.elapsed())).await;
    }

    async fn run_readiness(&self, probe: &Probe) {
        self.initial_delay(probe).await;
        let mut is_ready = self.initial.ready;
        let mut was_ready = self.initial.ready;
        let mut streak = 0;
        // Failures while the container starts are not reported before it has had time for that.
        let mut last_reported = Instant::now();
        loop {
            let started_at = Instant::now();
            let outcome = self.attempt("Readiness", probe).await;
            streak = if outcome.is_ok() == is_ready { 0 } else { streak + 1 };
            if let Err(message) = outcome
                && (was_ready || last_reported.elapsed() >= period(probe).max(MIN_START_TIME))
            {
                last_reported = Instant::now();
                self.report_probe_failure("Readiness", &message).await;
            }
            if streak >= threshold(probe, is_ready) {
                is_ready = !is_ready;
                streak = 0;
                was_ready |= is_ready;
                self.report_readiness(is_ready).await;
            }
            // Successes that count toward the threshold are one period apart, as failures are.
            match startup_pause(probe, self.age()) {
                Some(pause) if !was_ready && streak == 0 => sleep(pause).await,
                _ => self.sleep_until_next_try(probe, started_at).await,
            }
        }
    }

    async fn report_run_failure(&self, check: &'static str, probe: &Probe) {
        let run = self.target.run.clone();
        let grace_seconds = probe::TERMINATION_GRACE_PERIOD_SECONDS.find(probe);
        self.send(WorkerMessage::RunFailed { run, check, grace_seconds }).await;
    }

    async fn report_readiness(&self, ready: bool) {
        self.send(WorkerMessage::ReadinessChanged { run: self.target.run.clone(), ready }).await;
    }

    async fn report_probe_failure(&self, kind: &str, message: &str) {
        let message = shorten(format!("{kind} {PROBE_FAILED}{message}"), MAX_MESSAGE_BYTES);
        self.send(WorkerMessage::ProbeFailed { run: self.target.run.clone(), message }).await;
    }

    async fn warn(&self, message: String) {
        let message = shorten(message, MAX_MESSAGE_BYTES);
        self.send(WorkerMessage::ProbeWarning { run: self.target.run.clone(), message }).await;
    }

    async fn send(&self, message: WorkerMessage) {
        // The worker may have ended.
        let _ = self.messages.send(message).await;
    }
}

fn threshold(probe: &Probe, is_ready: bool) -> i64 {
    if is_ready {
        probe::FAILURE_THRESHOLD.find(probe).unwrap_or(3)
    } else {
        probe::SUCCESS_THRESHOLD.find(probe).unwrap_or(1)
    }
}

/// The pause between attempts while a container starts. It grows with the container's age up to the probe's
/// period. Commands are expensive: they always use their period.
fn startup_pause(probe: &Probe, age: Duration) -> Option<Duration> {
    let pause = (age / 2).max(FIRST_PAUSE);
    Some(pause).filter(|pause| !probe::EXEC.is_set(probe) && *pause < period(probe))
}

fn period(probe: &Probe) -> Duration {
    seconds(probe::PERIOD_SECONDS.find(probe), 10).max(Duration::from_secs(1))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    /// The times of failing attempts, in milliseconds since the container's start.
    fn tries(probe: &Probe, until_ms: u64) -> Vec<u64> {
        let mut at = Duration::ZERO;
        let mut tries = Vec::new();
        while at <= Duration::from_millis(until_ms) {
            tries.push(u64::try_from(at.as_millis()).expect("fits in u64"));
            at += startup_pause(probe, at).unwrap_or(period(probe));
        }
        tries
    }

    #[test]
    fn requests_are_frequent_at_first_and_commands_are_not() {
        let probe = |handler: &str| Probe::from(json!({handler: {"port": 1}, "periodSeconds": 2}));
        let early =
            [0, 5, 10, 15, 22, 33, 50, 75, 113, 170, 256, 384, 576, 864, 1297, 1946, 2919, 4378, 6378, 8378];
        for handler in ["httpGet", "tcpSocket", "grpc"] {
            assert_eq!(tries(&probe(handler), 9_999), early, "{handler}");
        }
        let exec = Probe::from(json!({"exec": {"command": ["x"]}, "periodSeconds": 2}));
        assert_eq!(tries(&exec, 9_999), [0, 2000, 4000, 6000, 8000]);
        let http: Probe = probe("httpGet");
        assert_eq!(startup_pause(&http, Duration::from_secs(99)), None, "the startup phase is over");
    }

    /// The server accepts connections and never answers.
    #[tokio::test(start_paused = true)]
    async fn hanging_probe_runs_once_per_period() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = listener.local_addr().expect("bound").port();
        let probe = json!({"httpGet": {"port": port}, "periodSeconds": 10, "timeoutSeconds": 8, "failureThreshold": 3});
        let container = |kind: &str| Container::from(json!({"name": "web", kind: probe}));
        for (kind, expected, first) in
            [("livenessProbe", "liveness probe", 10), ("startupProbe", "startup probe", 0)]
        {
            let (messages, mut inbox) = mpsc::channel(16);
            let target = ProbeTarget {
                runtime: std::sync::Arc::new(xebec_runtime::fake::FakeRuntime::new()),
                pod_uid: "u1".into(),
                counters: Default::default(),
                run: "web.0".into(),
                ip: Some([127, 0, 0, 1].into()),
            };
            let started_at = Instant::now();
            let task =
                tokio::spawn(run_probes(target, container(kind), InitialProbeState::default(), messages));
            loop {
                match inbox.recv().await.expect("a message") {
                    WorkerMessage::RunFailed { check, .. } => {
                        assert_eq!(check, expected);
                        break;
                    }
                    WorkerMessage::ProbeFailed { .. } => {}
                    other => panic!("{other:?}"),
                }
            }
            // The attempts are 10 seconds apart.
            let elapsed = started_at.elapsed().saturating_sub(Duration::from_secs(first));
            assert!(
                (Duration::from_secs(28)..Duration::from_secs(30)).contains(&elapsed),
                "{kind}: {elapsed:?}"
            );
            task.abort();
        }
    }
}
