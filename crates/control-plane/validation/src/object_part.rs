//! The parts of an object that an update, a patch or an apply can write.

/// A whole object, or one of its writable subresources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectPart {
    /// The object itself.
    Whole,
    /// The number of replicas, as a Scale.
    Scale,
    /// The status.
    Status,
    /// The finalizers in the spec of a Namespace.
    Finalize,
    /// The conditions of a CertificateSigningRequest.
    Approval,
    /// The ephemeral containers of a pod.
    EphemeralContainers,
    /// The resources of a pod and of its containers.
    Resize,
}

impl ObjectPart {
    /// The part that a subresource writes. `None` for one like `log` or `binding`.
    #[must_use]
    pub fn from_subresource(name: &str) -> Option<Self> {
        Some(match name {
            "" => Self::Whole,
            "scale" => Self::Scale,
            "status" => Self::Status,
            "finalize" => Self::Finalize,
            "approval" => Self::Approval,
            "ephemeralcontainers" => Self::EphemeralContainers,
            "resize" => Self::Resize,
            _ => return None,
        })
    }

    /// Whether a write changes what the object asks for, and so must pass all of admission. The other
    /// parts report progress.
    #[must_use]
    pub fn is_desired_state(self) -> bool {
        match self {
            Self::Whole | Self::Scale | Self::EphemeralContainers | Self::Resize => true,
            Self::Status | Self::Finalize | Self::Approval => false,
        }
    }
}
