apiVersion: v1
kind: Namespace
metadata: {name: samples}
spec: {}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: a}
imagePullSecrets: [{name: pull}]
secrets: [{name: token}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {key: value}
binaryData: {bytes: AA==}
---
apiVersion: v1
kind: Secret
metadata: {name: a}
type: kubernetes.io/basic-auth
data: {username: YQ==}
---
apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  nodeSelector: {pool: none}
  dnsConfig: {nameservers: [192.0.2.53], options: [{name: ndots, value: "2"}]}
  hostAliases: [{ip: 192.0.2.9, hostnames: [db]}]
  readinessGates: [{conditionType: none.test/ready}]
  securityContext: {runAsUser: 5, seccompProfile: {type: RuntimeDefault}, sysctls: [{name: kernel.shm_rmid_forced, value: "1"}]}
  tolerations: [{key: k, operator: Equal, value: v, effect: NoExecute, tolerationSeconds: 9}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]
  affinity:
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 1, preference: {matchExpressions: [{key: cores, operator: Gt, values: ["4"]}]}}
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {matchLabels: {a: b}}}]
  initContainers: [{name: first, image: i}]
  containers:
    - name: c
      image: i
      ports: [{name: web, containerPort: 80}]
      envFrom: [{secretRef: {name: a}}]
      env:
        - {name: A, valueFrom: {configMapKeyRef: {name: a, key: key}}}
        - {name: B, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
      resources: {requests: {cpu: 100m}, limits: {cpu: "2"}}
      resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, appArmorProfile: {type: Unconfined}}
      livenessProbe: {httpGet: {port: web, httpHeaders: [{name: A, value: b}]}}
      startupProbe: {grpc: {port: 81}}
      lifecycle: {preStop: {sleep: {seconds: 1}}}
      volumeMounts: [{name: scratch, mountPath: /scratch}]
  volumes:
    - {name: scratch, emptyDir: {sizeLimit: 1Mi}}
    - {name: secret, secret: {secretName: a, items: [{key: username, path: user}]}}
    - {name: driver, csi: {driver: none.test}}
    - name: mixed
      projected: {sources: [{downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}}]}
---
apiVersion: v1
kind: Service
metadata: {name: a}
spec: {type: LoadBalancer, loadBalancerClass: none.test/class, ports: [{name: web, port: 81}]}
---
apiVersion: v1
kind: Service
metadata: {name: headless}
spec: {clusterIP: None, selector: {app: none}, sessionAffinity: ClientIP, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: alias}
spec: {type: ExternalName, externalName: db.none.test}
---
apiVersion: v1
kind: Endpoints
metadata: {name: manual}
subsets: [{addresses: [{ip: 192.0.2.7}], ports: [{port: 80}]}]
---
apiVersion: v1
kind: Event
metadata: {name: a}
involvedObject: {kind: Pod, name: a, namespace: samples}
reason: Seen
---
apiVersion: v1
kind: Node
metadata: {name: absent}
spec: {unschedulable: true, taints: [{key: k, effect: NoExecute}]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: a}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], csi: {driver: none.test, volumeHandle: h}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: a}
spec: {storageClassName: none, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: a}
spec:
  template: {metadata: {labels: {app: legacy}}, spec: {nodeSelector: {pool: none}, containers: [{name: c, image: i}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: a}
spec:
  strategy: {rollingUpdate: {maxSurge: 0}}
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {nodeSelector: {pool: none}, containers: [{name: c, image: i}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: a}
spec:
  ordinals: {start: 1}
  updateStrategy: {rollingUpdate: {partition: 1}}
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {nodeSelector: {pool: none}, containers: [{name: c, image: i}]}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: a}
spec:
  updateStrategy: {rollingUpdate: {maxUnavailable: 10%}}
  selector: {matchLabels: {app: agent}}
  template: {metadata: {labels: {app: agent}}, spec: {nodeSelector: {pool: none}, containers: [{name: c, image: i}]}}
---
apiVersion: apps/v1
kind: ControllerRevision
metadata: {name: a}
revision: 1
data: {a: b}
---
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  completionMode: Indexed
  completions: 3
  podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [3]}}]}
  successPolicy: {rules: [{succeededCount: 2}]}
  template: {metadata: {labels: {app: once}}, spec: {restartPolicy: Never, nodeSelector: {pool: none}, containers: [{name: c, image: i}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: a}
spec:
  schedule: 0 0 1 1 *
  suspend: true
  jobTemplate: {spec: {template: {spec: {restartPolicy: OnFailure, containers: [{name: c, image: i}]}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: a}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: none}
  maxReplicas: 3
  metrics: [{type: Pods, pods: {metric: {name: load}, target: {type: AverageValue, averageValue: "1"}}}]
  behavior: {scaleUp: {policies: [{type: Pods, value: 1, periodSeconds: 9}]}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: a}
spec: {maxUnavailable: 1, selector: {matchExpressions: [{key: app, operator: Exists}]}}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: a}
spec: {holderIdentity: me}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: a}
addressType: IPv6
endpoints: [{addresses: ["2001:db8::1"], hints: {forZones: [{name: z}]}}]
ports: [{port: 80}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: a}
spec:
  ingressClassName: none
  tls: [{hosts: [none.test], secretName: tls}]
  rules: [{host: none.test, http: {paths: [{path: /, pathType: Exact, backend: {service: {name: a, port: {name: web}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: none}
spec: {controller: none.test/ingress, parameters: {kind: Thing, name: a}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: a}
spec: {egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24}}], ports: [{port: 80, endPort: 90}]}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: a}
rules: [{apiGroups: [none.test], resources: [things], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: a}
rules: [{nonResourceURLs: [/none], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: a}
roleRef: {kind: ClusterRole, name: a}
subjects: [{kind: ServiceAccount, name: a, namespace: samples}]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: none}
provisioner: none.test
allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [z]}]}]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: none.test}
spec: {tokenRequests: [{audience: a}]}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: absent}
spec: {drivers: [{name: none.test, nodeID: id, allocatable: {count: 1}}]}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: a}
spec: {attacher: none.test, nodeName: absent, source: {persistentVolumeName: a}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: a}
driverName: none.test
parameters: {speed: high}
---
apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
metadata: {name: a}
storageClassName: none
capacity: 1Gi
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: a}
value: 7
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: a}
handler: none
overhead: {podFixed: {memory: 1Mi}}
scheduling: {tolerations: [{operator: Exists}]}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: a}
spec: {selectors: [{cel: {expression: "true"}}], config: [{opaque: {driver: none.test, parameters: {a: b}}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: a}
spec: {devices: {requests: [{name: r, exactly: {deviceClassName: a}}], constraints: [{matchAttribute: none.test/bus}]}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: a}
spec: {driver: none.test, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 1}, devices: [{name: d}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: a}
webhooks:
  - name: hook.none.test
    admissionReviewVersions: [v1]
    sideEffects: None
    rules: [{apiGroups: [none.test], apiVersions: [v1], operations: [CREATE], resources: [things]}]
    clientConfig: {service: {namespace: samples, name: a}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: a}
webhooks:
  - name: hook.none.test
    admissionReviewVersions: [v1]
    sideEffects: None
    rules: [{apiGroups: [none.test], apiVersions: [v1], operations: [CREATE], resources: [things]}]
    clientConfig: {url: "https://none.test"}
    matchConditions: [{name: always, expression: "true"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: a}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [none.test], apiVersions: [v1], operations: [CREATE], resources: [things]}]}
  variables: [{name: one, expression: "1"}]
  validations: [{expression: "true"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: a}
spec: {policyName: none, validationActions: [Warn], paramRef: {name: p, parameterNotFoundAction: Allow}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: a}
spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {queues: 8, handSize: 2}}}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: a}
spec: {limits: [{type: Container, min: {cpu: 10m}, max: {cpu: "4"}}]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: a}
spec: {hard: {pods: "99"}, scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [a]}]}}
