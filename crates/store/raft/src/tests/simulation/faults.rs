//! The faults of a simulation. Those that Raft itself tolerates pile up freely. Those that destroy data strike one member
//! of a healthy cluster, which is all that the manual promises.

use std::fs;

use xebec_state::{Key, Operation, Transaction};

use super::cluster::SimulatedCluster;
use super::network::{self, NetworkFaults};
use super::{disk, host, random, state_disk};

const FAULTS_PER_SEED: usize = 12;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    /// The power fails in the middle of a write.
    TornWrite,
    /// It does so for all members at once.
    Blackout,
    StartAll,
    /// Any links are cut, also in one direction only.
    Partition,
    Isolation,
    UnreliableNetwork,
    HangingDisk,
    /// Members that lag need a snapshot afterwards.
    PurgeLogs,
    TransferLeadership,
    Settle,
    ReplaceMember,
    SetBack,
    FlipBit,
    InventObject,
}

const FAULTS: [Fault; 18] = {
    use Fault::*;
    [
        Kill,
        TornWrite,
        Blackout,
        StartAll,
        StartAll,
        Partition,
        Partition,
        Isolation,
        Isolation,
        UnreliableNetwork,
        HangingDisk,
        PurgeLogs,
        TransferLeadership,
        Settle,
        ReplaceMember,
        SetBack,
        FlipBit,
        InventObject,
    ]
};

pub(super) async fn inject_schedule(cluster: &mut SimulatedCluster) {
    for _ in 0..FAULTS_PER_SEED {
        random::pause(0..1500).await;
        let fault = random::choose(&FAULTS);
        if matches!(fault, Fault::ReplaceMember | Fault::SetBack | Fault::FlipBit | Fault::InventObject) {
            cluster.settle().await;
        }
        let victim = match cluster.leader() {
            Some(leader) if random::one_in(2) => leader,
            _ => random::choose(&cluster.members),
        };
        cluster.trace(format_args!("{fault:?}, m{victim}"));
        inject(cluster, fault, victim).await;
    }
    cluster.settle().await;
}

async fn inject(cluster: &mut SimulatedCluster, fault: Fault, victim: u64) {
    let members = cluster.members.clone();
    let cut = |is_cut: &dyn Fn(u64, u64) -> bool| {
        let links = members.iter().flat_map(|from| members.iter().map(|to| (*from, *to)));
        let cuts = links.filter(|(from, to)| is_cut(*from, *to)).collect();
        network::set_faults(NetworkFaults { cuts, is_unreliable: random::one_in(4) });
    };
    match fault {
        Fault::Kill => cluster.kill(victim).await,
        Fault::TornWrite => tear_writes(cluster, &[victim]).await,
        Fault::Blackout => {
            tear_writes(cluster, &members).await;
            start_all(cluster).await;
        }
        Fault::StartAll => start_all(cluster).await,
        Fault::Partition => cut(&|_, _| random::one_in(3)),
        Fault::Isolation => cut(&|from, to| from == victim || to == victim),
        Fault::UnreliableNetwork => {
            network::set_faults(NetworkFaults { is_unreliable: true, ..NetworkFaults::default() });
        }
        Fault::HangingDisk => host::running(victim).iter().for_each(|it| it.host.set_disk_hangs(true)),
        Fault::PurgeLogs => host::all_running().into_iter().for_each(|running| {
            let last = running.node.statistics().report.applied_index;
            tokio::spawn(async move { running.node.handle.purge_log(last).await });
        }),
        Fault::TransferLeadership => host::running(victim).into_iter().for_each(|running| {
            tokio::spawn(async move { running.node.transfer(Some(running.host.id)).await });
        }),
        Fault::Settle => cluster.settle().await,
        Fault::ReplaceMember => replace_member(cluster, victim).await,
        Fault::SetBack => set_back(cluster, victim).await,
        Fault::FlipBit => {
            cluster.cut_power(victim).await;
            disk::flip_bit(&cluster.folder(victim));
            heal(cluster, victim).await;
        }
        Fault::InventObject => {
            cluster.kill(victim).await;
            state_disk::change(&cluster.folder(victim).join("state"), |mut state| {
                let revision = state.revision();
                let key = Key::new("secrets", "default", "invented");
                let operations = vec![Operation::Put(key, "{}".into())];
                state.apply(&Transaction { operations, ..Transaction::default() }, 0);
                state.reverted([].iter(), revision)
            });
            heal(cluster, victim).await;
        }
    }
}

async fn start_all(cluster: &SimulatedCluster) {
    for &id in &cluster.members {
        cluster.start(id).await;
        random::pause(0..200).await;
    }
}

/// A sync that fails leaves its write where a power loss finds it.
async fn tear_writes(cluster: &SimulatedCluster, victims: &[u64]) {
    victims.iter().for_each(|id| disk::set_failing(&cluster.folder(*id), true));
    random::pause(0..100).await;
    for &id in victims {
        if random::one_in(4) { cluster.kill(id).await } else { cluster.cut_power(id).await }
    }
}

async fn heal(cluster: &mut SimulatedCluster, victim: u64) {
    cluster.harmed.insert(victim);
    cluster.settle().await;
}

async fn replace_member(cluster: &mut SimulatedCluster, victim: u64) {
    cluster.add_member().await;
    cluster.members.retain(|id| *id != victim);
    if random::one_in(2) {
        cluster.kill(victim).await;
    }
    cluster.retry("remove a member", async |node| node.remove(victim).await).await;
    cluster.kill(victim).await;
    cluster.settle().await;
}

/// Restores a snapshot of the member's machine, in half of the cases while the leader is down.
async fn set_back(cluster: &mut SimulatedCluster, victim: u64) {
    let folder = cluster.folder(victim);
    let copy = cluster.folder(victim).with_extension("copy");
    disk::copy_folder(&folder, &copy);
    // The others must have heard of something that the copy lacks.
    let position = |cluster: &SimulatedCluster| cluster.node(victim).statistics().report.position;
    let copied = cluster.node(victim).handle.log.status.durable_position.get().last_index;
    while position(cluster).is_none_or(|position| position.index <= copied) {
        random::pause(1..500).await;
    }
    cluster.settle().await;
    cluster.cut_power(victim).await;
    fs::remove_dir_all(&folder).and_then(|()| fs::rename(copy, folder)).expect("restored");
    if let Some(leader) = cluster.leader()
        && random::one_in(2)
    {
        cluster.kill(leader).await;
    }
    cluster.start(victim).await;
    random::pause(0..3000).await;
    heal(cluster, victim).await;
}
