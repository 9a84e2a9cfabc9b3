//! Runs the load generator wrk and parses its output.

use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

/// The result of one wrk run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HttpStats {
    /// Requests per second.
    pub(crate) rate: f64,
    /// The median latency.
    pub(crate) p50_us: f64,
    /// The 99th percentile of the latency.
    pub(crate) p99_us: f64,
    /// The number of completed requests.
    pub(crate) requests: f64,
}

/// Runs `command`, which must end in `wrk`, against a URL. With `close`, each request uses a new
/// connection. Fails if any request or keep-alive connection fails.
pub(crate) fn wrk(
    mut command: Command,
    url: &str,
    connections: u32,
    close: bool,
    seconds: u64,
) -> Result<HttpStats> {
    let threads = connections.min(2);
    command.args(["--latency", "-t", &threads.to_string(), "-c", &connections.to_string()]);
    command.args(["-d", &format!("{seconds}s")]);
    if close {
        command.args(["-H", "Connection: close"]);
    }
    let output = command.arg(url).output().context("cannot run wrk: install the package wrk")?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let has_errors = text.contains("Non-2xx") || (!close && text.contains("Socket errors"));
    ensure!(output.status.success() && !has_errors, "wrk failed for {url}: {text}");
    let value = |label: &str| {
        let line = text.lines().find_map(|line| line.trim().strip_prefix(label));
        line.map(|rest| rest.trim().to_owned())
            .with_context(|| format!("no {label:?} in the output of wrk: {text}"))
    };
    let requests = text.lines().find_map(|line| line.trim().split_once(" requests in "));
    Ok(HttpStats {
        rate: value("Requests/sec:")?.parse()?,
        p50_us: parse_micros(&value("50%")?)?,
        p99_us: parse_micros(&value("99%")?)?,
        requests: requests
            .with_context(|| format!("no request count in the output of wrk: {text}"))?
            .0
            .parse()?,
    })
}

/// Parses a duration such as `45.00us`, `1.20ms` or `2.00s`.
fn parse_micros(text: &str) -> Result<f64> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let factor = match &text[digits.len()..] {
        "us" => 1.0,
        "ms" => 1e3,
        "s" => 1e6,
        unit => bail!("unknown time unit {unit:?}"),
    };
    Ok(digits.parse::<f64>()? * factor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed() {
        let parse = |text| parse_micros(text).expect("the duration is valid");
        assert_eq!((parse("45.50us"), parse("1.20ms"), parse("2s")), (45.5, 1200.0, 2e6));
        assert!(parse_micros("7 days").is_err());
    }
}
