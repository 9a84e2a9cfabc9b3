apiVersion: v2
name: paint
version: 1.0.0
kubeVersion: ">=1.37.0"
