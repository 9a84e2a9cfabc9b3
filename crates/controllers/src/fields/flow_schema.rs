//! Fields of FlowSchemas.

fields! {
    Object ["flowcontrol.v1.FlowSchema"] {
        PRIORITY_LEVEL: Text = spec.priorityLevelConfiguration.name;
    }
}
