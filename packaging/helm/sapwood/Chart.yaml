apiVersion: v2
name: sapwood
description: A Kafka-compatible log broker
type: application
version: 0.1.0
appVersion: 0.1.0
# The webhook has match conditions, and its pods sleep before they stop.
kubeVersion: ">=1.30.0-0"
keywords: [kafka, streaming]
