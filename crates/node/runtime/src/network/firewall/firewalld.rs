//! Configures a firewalld that has locked its table, as it does from version 2.2 on.
//!
//! firewalld cannot match a mark. It trusts the pods' interfaces instead and opens the tunnel's
//! port, which the node's table guards. Only the runtime configuration changes.

use xebec_netlink::nftables::{self, Family, NftTable};
use xebec_netlink::pod_tunnel;

use super::{host_program, run_netlink};
use crate::RuntimeError;
use crate::network::host_links::{POD_LINK_PREFIX, TUNNEL_NAME};

pub(super) const FIREWALLD_TABLE: NftTable<'static> = NftTable { family: Family::Inet, name: "firewalld" };

const PROGRAM: &str = "firewall-cmd";
/// Tells our rich rule from one that an administrator wrote for the same port.
const RULE_PRIORITY: u16 = 30821;
const LOCKED_WARNING: &str = "firewalld has locked its table, so the ports of Services and the ingress stay closed: \
    set NftablesTableOwner=no in /etc/firewalld/firewalld.conf and restart firewalld, or open them with firewall-cmd";

/// Adds or removes the settings. It reads the kernel first, because firewalld's program is slow.
pub(super) async fn sync(accept: bool, warnings: &mut Vec<String>) -> Result<(), RuntimeError> {
    if !run_netlink(|| nftables::find_table(FIREWALLD_TABLE)).await?.is_some_and(|table| table.is_locked) {
        return Ok(());
    }
    if accept {
        warnings.push(LOCKED_WARNING.to_owned());
    }
    let rules = run_netlink(|| nftables::list_rules(FIREWALLD_TABLE, None)).await?;
    if rules.iter().any(|rule| rule.mentions(TUNNEL_NAME)) == accept {
        return Ok(());
    }
    // Without our rich rule, the interfaces are an administrator's setting.
    if !accept && !run(&["--list-rich-rules"]).await?.contains(&tunnel_rule()) {
        return Ok(());
    }
    let verb = if accept { "add" } else { "remove" };
    run(&[&format!("--{verb}-rich-rule={}", tunnel_rule())]).await?;
    let pods = format!("--{verb}-interface={POD_LINK_PREFIX}+");
    run(&["--zone=trusted", &pods, &format!("--{verb}-interface={TUNNEL_NAME}")]).await.map(drop)
}

fn tunnel_rule() -> String {
    format!(
        r#"rule priority="{RULE_PRIORITY}" family="ipv4" port port="{}" protocol="udp" accept"#,
        pod_tunnel::PORT
    )
}

async fn run(arguments: &[&str]) -> Result<String, RuntimeError> {
    let output = host_program::run(PROGRAM, arguments).await?;
    output.ok_or_else(|| RuntimeError::Network(format!("firewalld runs, but {PROGRAM} is not on the PATH")))
}
