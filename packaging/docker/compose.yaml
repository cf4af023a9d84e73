# Three keelkv servers on one computer, with TLS on every port. In the root of the checkout, with the image built:
#   packaging/make-secrets secrets kv 'kv-0,kv-1,kv-2'
#   docker compose -f packaging/docker/compose.yaml up --wait
name: keelkv

x-server: &server
  image: ${KEEL_IMAGE:-keelkv:0.7.0}
  environment:
    KEELKV_NAME: kv
    KEELKV_ID: hostname
    # List every server in both.
    KEELKV_CLUSTER: 1=kv-0:7101,2=kv-1:7101,3=kv-2:7101
    KEELKV_JOIN: kv-0:9101,kv-1:9101,kv-2:9101
    KEELKV_DATA: /var/lib/keelkv/data
    KEELKV_LISTEN: 0.0.0.0:6379
    KEELKV_BIND: 0.0.0.0:7101
    KEELKV_ADMIN: 0.0.0.0:9101
    KEELKV_TLS_DIR: /run/secrets
    KEELKV_ADMIN_TOKEN_FILE: /run/secrets/token
    KEELKV_REQUIREPASS_FILE: /run/secrets/password
    KEELCTL_ADMIN: 127.0.0.1:9101
    KEELCTL_TLS_DIR: /run/secrets
    KEELCTL_TOKEN_FILE: /run/secrets/token
  healthcheck:
    test: [CMD, keelctl, status]
    interval: 5s
    start_period: 10m
  restart: unless-stopped
  stop_grace_period: 30s
  # keelkv takes its limit for data from this.
  mem_limit: 1g
  ulimits: {nofile: 65536}
  user: "10001:10001"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  kv-0:
    <<: *server
    hostname: kv-0
    ports: ["127.0.0.1:6401:6379"]
    volumes: ["kv-0:/var/lib/keelkv"]
    secrets: [token, password, ca.crt, node-1.crt, node-1.key]
  kv-1:
    <<: *server
    hostname: kv-1
    ports: ["127.0.0.1:6402:6379"]
    volumes: ["kv-1:/var/lib/keelkv"]
    secrets: [token, password, ca.crt, node-2.crt, node-2.key]
  kv-2:
    <<: *server
    hostname: kv-2
    ports: ["127.0.0.1:6403:6379"]
    volumes: ["kv-2:/var/lib/keelkv"]
    secrets: [token, password, ca.crt, node-3.crt, node-3.key]

volumes:
  kv-0:
  kv-1:
  kv-2:

secrets:
  token: {file: "${KEEL_SECRETS:-../../secrets}/token"}
  password: {file: "${KEEL_SECRETS:-../../secrets}/password"}
  ca.crt: {file: "${KEEL_SECRETS:-../../secrets}/ca.crt"}
  node-1.crt: {file: "${KEEL_SECRETS:-../../secrets}/node-1.crt"}
  node-1.key: {file: "${KEEL_SECRETS:-../../secrets}/node-1.key"}
  node-2.crt: {file: "${KEEL_SECRETS:-../../secrets}/node-2.crt"}
  node-2.key: {file: "${KEEL_SECRETS:-../../secrets}/node-2.key"}
  node-3.crt: {file: "${KEEL_SECRETS:-../../secrets}/node-3.crt"}
  node-3.key: {file: "${KEEL_SECRETS:-../../secrets}/node-3.key"}
