# What releases with custom resources store besides, by server-side apply.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boats.sea.example}
spec:
  group: sea.example
  scope: Namespaced
  names: {plural: boats, singular: boat, kind: Boat}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            x-kubernetes-validations: [{rule: self.masts <= 5}]
            properties: {masts: {type: integer, default: 3}, note: {type: string}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: quay}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], storageClassName: manual, hostPath: {path: /srv/quay}}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: more}
spec: {cidrs: [10.50.0.0/24]}
---
apiVersion: sea.example/v1
kind: Boat
metadata: {name: swift, namespace: harbour}
spec: {note: "Größe 3 ⚓"}
