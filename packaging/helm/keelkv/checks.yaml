# What keelkv and Kubernetes accept, so that Helm can refuse a value at which every pod would fail.
# `./dev deploy-check files` compares this with keelkv.

# Settings with their kind, least and greatest value.
ranges:
  election-timeout: [time, "10ms", "60000ms"]
  heartbeat: [time, "1ms", "10000ms"]
  disk-stall-timeout: [time, "0ms", "3600000ms"]
  absent-member-wait: [time, "0ms", "86400000ms"]
  command-timeout: [time, "10ms", "600000ms"]
  spin: [time, "0ms", "10ms"]
  segment-size: [size, "4kb", "1gb"]
  max-log-bytes: [size, "64kb", "1048576gb"]
  log-cache: [size, "1mb", "64gb"]
  snapshot-rate: [size, "0", "1024gb"]
  max-append-bytes: [size, "1kb", "4mb"]
  max-append-delay: [time, "0ms", "100ms"]
  max-append-entries: [number, "1", "65536"]
  max-inflight-messages: [number, "1", "4096"]
  max-inflight-bytes: [size, "64kb", "1gb"]
  max-uncommitted-bytes: [size, "16mb", "64gb"]
  max-apply-bytes: [size, "1kb", "64mb"]
  max-apply-entries: [number, "1", "1000000"]
  max-waiting-commands: [number, "1", "1000000"]
  max-waiting-reads: [number, "1", "1000000"]
  timeout: [time in seconds, "0", "31536000"]
  max-clients: [number, "1", "1000000"]
  max-bulk: [size, "1kb", "512mb"]
  max-request: [size, "1kb", "1gb"]
  max-script-steps: [number, "10000", "1000000000"]
  max-client-output: [size, "64kb", "16gb"]
  max-client-memory: [size, "1mb", "1024gb"]
  maxmemory: [size, "0", "16777215tb"]

# A setting and its default, how many times it must fit into another, and that one with its default.
ratios:
  - [heartbeat, 100ms, 3, election-timeout, 1000ms]
  - [segment-size, 16mb, 3, max-log-bytes, 4gb]
  - [max-bulk, 64mb, 1, max-request, 128mb]

# Settings with a pattern for their value in lower case, and what to say otherwise.
words:
  log-level:
    - '(((election|replication|membership|snapshot|log|transport|client|audit) *= *)?(trace|debug|info|warn|warning|error|off)[, ]*)+'
    - trace, debug, info, warn, error or off, or a list such as "warn,election=info"
  tls-mode: [required|optional|off, "required, optional or off"]
  on-follower: [forward|moved, forward or moved]
  outage-errors: [auto|yes|y|true|on|1|no|n|false|off|0, "yes, no or auto"]
  protected-mode: [yes|y|true|on|1|no|n|false|off|0, yes or no]
  let-time-go-back: [yes|y|true|on|1|no|n|false|off|0, yes or no]
  data: ["/(var/lib/keelkv|tmp)(/.*)?", "a directory in /var/lib/keelkv, because the rest is read-only"]
  trace: ["/(var/lib/keelkv|tmp|dev)/.+", "a file in /var/lib/keelkv or /tmp, because the rest is read-only"]
  advertise: [".+:[0-9]+/?", "HOST:PORT"]
  first-cluster: [".+:[0-9]+.*", "a list such as 1=HOST:PORT,2=HOST:PORT"]
  forget: [".*[0-9].*", "a list of ids"]

# The remaining settings, whose values Helm does not check.
others: [config, name, sentinel-name]

# For each kind, patterns of units with their factors.
units:
  time: &times
    ns|nsec|nanoseconds?: 1
    "[uµμ]s|usec|microseconds?": 1e3
    ms|msecs?|millis|milliseconds?: 1e6
    s|secs?|seconds?: 1e9
    m|mins?|minutes?: 60e9
    h|hrs?|hours?: 3600e9
    d|days?: 86400e9
  time in seconds: {<<: *times, "": 1e9}
  size: {"|b|bytes?": 1, "ki?b?": 1024, "mi?b?": 1048576, "gi?b?": 1073741824, "ti?b?": 1099511627776}
  number: {"": 1}
  quantity: {"n": 1e-9, u: 1e-6, m: 1e-3, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18,
             Ki: 1024, Mi: 1048576, Gi: 1073741824, Ti: 1099511627776, Pi: 1125899906842624, Ei: 1152921504606846976}
