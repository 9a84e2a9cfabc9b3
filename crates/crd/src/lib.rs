//! The schemas of CustomResourceDefinitions: pruning, defaults and validation.
