//! iperf3 as a load generator.

use anyhow::{Context, Result};
use xebec_json::Value;

use crate::hosts;

/// Runs iperf3 on the client and returns the rate that the server received, in Gbit/s.
pub(crate) fn iperf(address: &str, streams: u32, seconds: u64) -> Result<f64> {
    let (host, port) = address.split_once(':').context("the address has no port")?;
    let streams = streams.to_string();
    let seconds = seconds.to_string();
    let arguments = ["-c", host, "-p", port, "-P", &streams, "-t", &seconds, "-O", "1", "-J"];
    let output = hosts::command("client", "iperf3").args(arguments).output()?;
    let summary: Value = serde_json::from_slice(&output.stdout)?;
    let bits = summary.pointer("/end/sum_received/bits_per_second").and_then(Value::as_f64);
    Ok(bits.with_context(|| format!("iperf3 to {address} failed: {}", summary["error"]))? / 1e9)
}
