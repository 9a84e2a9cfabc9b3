//! Which copy of its data a volume gets in a restored cluster.
//!
//! The objects say where the data was when they were saved. It may have moved since, or have gone to another claim by an
//! undo. A folder that nothing has left behind is the newest copy there is, and is never replaced without a user's word.

use xebec_volume_records::lineage::Generation;

/// A folder with the volume's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundCopy {
    /// The node that has it.
    pub node: String,
    /// That of its last claim.
    pub claim_uid: String,
    /// That of its last volume.
    pub generation: Generation,
    /// The node to which a move has taken the data, or was about to.
    pub moved_to: Option<String>,
    /// It is a copy of a replicated volume that the objects do not know. No other volume can take it.
    pub is_replicated: bool,
}

impl FoundCopy {
    /// Whether nothing says that the data has gone on elsewhere. `own` is the generation that the objects know.
    #[must_use]
    pub fn is_current(&self, own: Generation) -> bool {
        self.moved_to.is_none() && self.generation >= own
    }
}

/// What the nodes and the target have.
#[derive(Clone, Debug, Default)]
pub struct CopyFacts {
    /// On the nodes that have answered.
    pub copies: Vec<FoundCopy>,
    /// The nodes that have not answered.
    pub silent_nodes: Vec<String>,
    /// That of the backup which a restore would take.
    pub backup: Option<Generation>,
}

/// What the leader does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyChoice<'a> {
    /// It gives the volume this folder.
    Folder(&'a FoundCopy),
    /// It fills the volume from the backup, as a folder of this generation.
    Backup(Generation),
    /// It has found nothing.
    Nothing,
    /// It asks again later.
    Wait(CopyDoubt),
}

/// Why the newest copy is not known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CopyDoubt {
    /// With the node's name.
    #[error("node {0} may have newer data: start it, or delete the Node if its disk is lost")]
    SilentNode(String),
    /// With the name of the folder's node.
    #[error(
        "the newest backup is of a later copy than the one on node {0}: take the backup with `xctl volume restore`, or keep \
         the folder with its --cancel"
    )]
    LaterBackup(String),
    /// With the name of the image's node.
    #[error(
        "node {0} has a newer copy, of a replicated volume that these objects do not know: restore the cluster from newer \
         objects, or take a backup with `xctl volume restore`"
    )]
    Replicated(String),
}

impl CopyFacts {
    /// `own` is the generation that the objects know.
    #[must_use]
    pub fn choose(&self, own: Generation) -> CopyChoice<'_> {
        let newest = self.copies.iter().max_by_key(|copy| (copy.generation, copy.moved_to.is_none()));
        let is_backup_later = |copy: &FoundCopy| self.backup.is_some_and(|backup| backup > copy.generation);
        let has_moved_on = !newest.is_some_and(|copy| copy.is_current(own));
        if let Some(node) = self.silent_nodes.first()
            && has_moved_on
        {
            return CopyChoice::Wait(CopyDoubt::SilentNode(node.clone()));
        }
        match (newest, self.backup) {
            (Some(copy), _) if copy.is_replicated => {
                CopyChoice::Wait(CopyDoubt::Replicated(copy.node.clone()))
            }
            (Some(copy), _) if !is_backup_later(copy) => CopyChoice::Folder(copy),
            (Some(copy), _) if !has_moved_on => CopyChoice::Wait(CopyDoubt::LaterBackup(copy.node.clone())),
            (_, Some(backup)) => {
                let last = backup.max(own);
                CopyChoice::Backup(Generation { moves: last.moves.saturating_add(1), ..last })
            }
            (_, None) => CopyChoice::Nothing,
        }
    }
}
