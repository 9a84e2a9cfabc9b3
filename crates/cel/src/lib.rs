//! CEL expressions with the libraries and cost limits of Kubernetes.
