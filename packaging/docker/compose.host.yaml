# Add this file for Sentinel or Cluster clients that run on the computer itself, and not in a container:
#   docker compose -f packaging/docker/compose.yaml -f packaging/docker/compose.host.yaml up --wait
# The servers then send those clients to the published ports, because only containers can resolve kv-0.
services:
  kv-0:
    environment: {KEELKV_ADVERTISE: "127.0.0.1:6401"}
  kv-1:
    environment: {KEELKV_ADVERTISE: "127.0.0.1:6402"}
  kv-2:
    environment: {KEELKV_ADVERTISE: "127.0.0.1:6403"}
