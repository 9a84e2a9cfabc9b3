# What every release stores for `cargo xtask release-check released-data`.
apiVersion: v1
kind: Namespace
metadata: {name: harbour, labels: {sea: north}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: charts, namespace: harbour, annotations: {note: "umlauts äöü, emoji ⛵, and a tab\there"}}
data: {depth: "12", "log.conf": "level = info\nfile = /tmp/x\n"}
binaryData: {blob: AAECAwQF/v8=}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: fixed, namespace: harbour}
immutable: true
data: {a: "1"}
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: harbour}
stringData: {user: bosun, password: "p w/ö"}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: pilot, namespace: harbour}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: harbour}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: pilot-reads, namespace: harbour}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: ServiceAccount, name: pilot, namespace: harbour}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: crane, namespace: harbour}
spec:
  replicas: 3
  selector: {matchLabels: {app: crane}}
  template:
    metadata: {labels: {app: crane}}
    spec:
      containers:
      - name: main
        image: xebec.local/busybox:1
        command: [sleep, infinity]
        resources: {requests: {cpu: 50m, memory: 16Mi}, limits: {memory: 64Mi}}
        envFrom: [{configMapRef: {name: charts}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: buoy, namespace: harbour}
spec:
  selector: {matchLabels: {app: buoy}}
  template:
    metadata: {labels: {app: buoy}}
    spec: {containers: [{name: main, image: "xebec.local/busybox:1", command: [sleep, infinity]}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: dock, namespace: harbour}
spec:
  serviceName: dock
  replicas: 2
  selector: {matchLabels: {app: dock}}
  template:
    metadata: {labels: {app: dock}}
    spec: {containers: [{name: main, image: "xebec.local/busybox:1", command: [sleep, infinity]}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: unload, namespace: harbour}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "xebec.local/busybox:1", command: ["true"]}]}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: tide, namespace: harbour}
spec: {schedule: "0 */6 * * *", suspend: true, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "xebec.local/busybox:1", command: ["true"]}]}}}}}
---
apiVersion: v1
kind: Service
metadata: {name: crane, namespace: harbour}
spec: {type: NodePort, selector: {app: crane}, ports: [{name: http, port: 80, targetPort: 8080, nodePort: 31080}, {name: dns, port: 53, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: dock, namespace: harbour}
spec: {clusterIP: None, selector: {app: dock}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: gate, namespace: harbour}
spec: {rules: [{host: harbour.example, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: crane, port: {name: http}}}}]}}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: quiet, namespace: harbour}
spec: {podSelector: {matchLabels: {app: dock}}, policyTypes: [Ingress]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hold, namespace: harbour}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: limits, namespace: harbour}
spec: {hard: {pods: "20", requests.cpu: "4"}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: harbour}
spec: {limits: [{type: Container, defaultRequest: {cpu: 10m}}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: crane, namespace: harbour}
spec: {minAvailable: 1, selector: {matchLabels: {app: crane}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: crane, namespace: harbour}
spec: {minReplicas: 1, maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: crane}, metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}}]}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: tugs}
value: 1000
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shed}
provisioner: example.test/none
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boats.sea.example}
spec:
  group: sea.example
  scope: Namespaced
  names: {plural: boats, singular: boat, kind: Boat, shortNames: [bt]}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {masts: {type: integer}}}}}}}]
