//! Passes a change of the host's `resolv.conf` on to the DNS servers on this node. Other pods keep their file.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use xebec_client::Cache;
use xebec_host::wakeups::next_tick;
use xebec_runtime::{Runtime, host_resolv_conf};

use super::runtime_spec::sandbox::SandboxSpecBuilder;
use crate::node::dns::is_dns_server;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Never returns.
pub(crate) async fn keep_current(
    pods: Arc<Cache>,
    runtime: Arc<dyn Runtime>,
    specs: Arc<SandboxSpecBuilder>,
) {
    let mut written = BTreeMap::<String, String>::new();
    loop {
        let earlier = std::mem::take(&mut written);
        for pod in pods.list().iter().filter(|pod| is_dns_server(pod) && runtime.sandbox(pod.uid()).is_some())
        {
            let text = specs.resolv_conf(pod).unwrap_or_else(host_resolv_conf);
            if earlier.get(pod.uid()) != Some(&text)
                && let Err(error) = runtime.replace_resolv_conf(pod.uid(), &text)
            {
                tracing::warn!(pod = pod.name(), %error, "cannot tell a DNS server the host's resolvers");
                continue;
            }
            written.insert(pod.uid().to_owned(), text);
        }
        next_tick(CHECK_INTERVAL).await;
    }
}
