//! Fields of the node selector in a pod's node affinity.

fields! {
    Value ["core.v1.NodeSelector"] {
        TERMS: List = nodeSelectorTerms;
    }

    Value ["core.v1.NodeSelectorTerm"] {
        MATCH_FIELDS: List = matchFields;
    }

    Value ["core.v1.NodeSelectorRequirement"] {
        KEY: Text = key;
        VALUES: TextList = values;
    }
}
