apiVersion: v2
name: headgate
description: A Kafka Streams group coordinator, as a gateway for applications in the same Kubernetes cluster
type: application
version: 0.10.0
appVersion: "0.10.0"
