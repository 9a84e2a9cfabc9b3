resources: [../base]
replicas: [{name: web, count: 2}]
configMapGenerator: [{name: settings, behavior: merge, literals: [COLOR=blue]}]
patches:
  - target: {kind: Deployment}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/env, value: [{name: SIZE, value: large}]}
