apiVersion: v2
name: milena
description: A cluster of Milena brokers, which speak Apache Kafka's protocol
type: application
version: 0.9.0
# A pod learns its index from a label that Kubernetes sets since 1.28.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, queue, messaging]
