# An image that no node has.
#
# $ xctl why deployment/shop
# Pod shop-<id> cannot start its container shop: the image xebec.local/shop:7 is not on node <node>, and names under
# xebec.local are never pulled; correct the name if it is misspelled, or import the image on <node> with `xebec image
# import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is
# /var/lib/xebec/node for `xebec up`). As a result, Deployment shop has 0 of 1 replicas available.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: shop
          image: xebec.local/shop:7
          imagePullPolicy: IfNotPresent
