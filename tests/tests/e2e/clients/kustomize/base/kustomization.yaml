namespace: kustomize
resources: [web.yaml]
labels: [{pairs: {part-of: paint}}]
configMapGenerator: [{name: settings, literals: [COLOR=green]}]
