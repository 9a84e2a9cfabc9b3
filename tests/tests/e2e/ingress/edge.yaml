# A pod on each node. The tests open sockets in their networks, and find them by their commands.
apiVersion: v1
kind: Pod
metadata: {name: edge-server, labels: {app: edge-server}}
spec:
  nodeName: n1
  terminationGracePeriodSeconds: 1
  containers:
    - name: one
      image: xebec.local/busybox:1
      command: [/bin/sleep, "7001"]
      ports:
        - {containerPort: 7000, hostPort: 7100}
        - {containerPort: 7000, hostPort: 7100, protocol: UDP}
        - {containerPort: 7000, hostPort: 7101, hostIP: 127.0.0.1}
---
apiVersion: v1
kind: Pod
metadata: {name: edge-client}
spec:
  nodeName: n2
  terminationGracePeriodSeconds: 1
  containers: [{name: one, image: "xebec.local/busybox:1", command: [/bin/sleep, "7002"]}]
---
apiVersion: v1
kind: Service
metadata: {name: edge}
spec:
  type: LoadBalancer
  clusterIP: 10.43.0.77
  selector: {app: edge-server}
  ports: [{name: tcp, port: 7200, targetPort: 7000}, {name: udp, port: 7200, targetPort: 7000, protocol: UDP}]
