# The endpoint's port 8380 speaks HTTP, and 8343 TLS.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: traefik}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: v1
kind: Service
metadata: {name: app}
spec: {ports: [{name: web, port: 80}, {name: other, port: 443}, {name: https, port: 9000}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: app, labels: {kubernetes.io/service-name: app}}
addressType: IPv4
endpoints: [{addresses: [10.99.0.1], conditions: {ready: true, serving: true}}]
ports: [{name: web, port: 8380}, {name: other, port: 8343}, {name: https, port: 8343}]
---
apiVersion: v1
kind: Service
metadata:
  name: scheme
  annotations:
    traefik.ingress.kubernetes.io/service.serversscheme: https
spec: {ports: [{name: web, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: scheme, labels: {kubernetes.io/service-name: scheme}}
addressType: IPv4
endpoints: [{addresses: [10.99.0.1], conditions: {ready: true, serving: true}}]
ports: [{name: web, port: 8343}]
---
apiVersion: v1
kind: Service
metadata:
  name: sticky
  annotations:
    traefik.ingress.kubernetes.io/service.sticky.cookie: "true"
    traefik.ingress.kubernetes.io/service.sticky.cookie.name: route
    traefik.ingress.kubernetes.io/service.sticky.cookie.httponly: "true"
    traefik.ingress.kubernetes.io/service.sticky.cookie.samesite: lax
spec: {ports: [{name: web, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: sticky, labels: {kubernetes.io/service-name: sticky}}
addressType: IPv4
endpoints: [{addresses: [10.99.0.1], conditions: {ready: true, serving: true}}]
ports: [{name: web, port: 8380}]
---
apiVersion: v1
kind: Service
metadata: {name: outside}
spec: {type: ExternalName, externalName: 10.99.0.1, ports: [{port: 8380}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: traefik}
spec:
  ingressClassName: traefik
  rules:
  - host: traefik.test
    http:
      paths:
      - {path: /api, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
      - {path: /port, pathType: Prefix, backend: {service: {name: app, port: {number: 443}}}}
      - {path: /name, pathType: Prefix, backend: {service: {name: app, port: {number: 9000}}}}
      - {path: /scheme, pathType: Prefix, backend: {service: {name: scheme, port: {number: 80}}}}
      - {path: /sticky, pathType: Prefix, backend: {service: {name: sticky, port: {number: 80}}}}
      - {path: /outside, pathType: Prefix, backend: {service: {name: outside, port: {number: 8380}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  annotations:
    traefik.ingress.kubernetes.io/router.entrypoints: web
spec:
  ingressClassName: traefik
  rules:
  - host: web.test
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: websecure
  annotations:
    traefik.ingress.kubernetes.io/router.entrypoints: websecure
spec:
  ingressClassName: traefik
  rules:
  - host: websecure.test
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: nginx}
spec:
  ingressClassName: nginx
  rules:
  - host: nginx.test
    http:
      paths:
      - {path: /api, pathType: ImplementationSpecific, backend: {service: {name: app, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: limit
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: 1m
spec:
  ingressClassName: nginx
  rules:
  - host: limit.test
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: login
  annotations:
    nginx.ingress.kubernetes.io/auth-type: basic
    nginx.ingress.kubernetes.io/auth-secret: users
spec:
  ingressClassName: nginx
  rules:
  - host: login.test
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: tls}
spec:
  ingressClassName: nginx
  tls: [{hosts: [tls.test], secretName: site}]
  rules:
  - host: tls.test
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: app, port: {number: 80}}}}
