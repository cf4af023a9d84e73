apiVersion: v2
name: keelkv
description: A replicated key-value store for Redis clients, or your own service on Keel
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.25.0-0"
