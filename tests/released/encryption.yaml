# This key protects only test data.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - aesgcm: {keys: [{name: key1, secret: "YSBrZXkgZm9yIHRlc3QgZGF0YSBvbmx5LCAzMiBiLi4="}]}
