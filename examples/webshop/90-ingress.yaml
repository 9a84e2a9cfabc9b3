# Three host names and one path. Xebec's ingress is the default IngressClass.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: webshop
  labels: {app: webshop}
spec:
  rules:
    - host: www.mywebshop.com
      http:
        paths:
          - path: /api
            pathType: Prefix
            backend:
              service: {name: api, port: {name: http}}
          - path: /
            pathType: Prefix
            backend:
              service: {name: website, port: {name: http}}
    - host: shop.mywebshop.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: webshop, port: {name: http}}
    - host: guestbook.mywebshop.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: guestbook, port: {name: http}}
