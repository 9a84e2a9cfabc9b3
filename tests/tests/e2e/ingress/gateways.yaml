apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: relay}
spec:
  gatewayClassName: xebec
  listeners: [{name: tcp, port: 7300, protocol: TCP}, {name: udp, port: 7300, protocol: UDP}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: relay}
spec:
  parentRefs: [{name: relay}]
  rules: [{backendRefs: [{name: edge, port: 7200}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
metadata: {name: relay}
spec:
  parentRefs: [{name: relay}]
  rules: [{backendRefs: [{name: edge, port: 7200}]}]
