// Keel for C99 and every language that can call it. Link libkeel-c: `pkg-config keel-c`, or CMake's keel::c.
// docs/reference/c.md
//
// Errors. A function that can fail returns NULL, or a keel_error that you free. After an error its output is NULL. A
// NULL or invalid argument gives KEEL_INVALID. No C++ exception leaves the library.
//
// Ownership. Keel copies what you pass before the function returns, except functions and `user` pointers. What you get
// through a `**` parameter is yours: free it with the function of its type, which accepts NULL. What a callback gets is
// valid until it returns, unless its type says otherwise. Text ends with a 0 byte; commands, replies and states are any
// bytes with a size.
//
// Threads. Every function may be called from any thread, also at the same time, except that freeing a handle is its
// last use. A function marked "Blocks" fails with KEEL_INVALID inside a callback, where it could wait for itself; its
// `_async` form works there. A callback must return: no longjmp, no pthread_exit. Keel's threads block signals; see
// keel_thread.
//
// Forks. A program may fork at any time. The child keeps none of Keel's locks, ports or connections. It can open
// replicas and clients of its own, but must not use its parent's handles, except to close or free a replica or client,
// which does nothing there.
//
// Calls with a callback. If an `_async` function returns an error, `done` is never called. Otherwise it is called
// exactly once, on the thread of the replica or client, which it must not block. `done` may be NULL.
//
// Compatibility. A program that was built with this header runs with every later libkeel-c.so.1. Structs gain fields at
// their end. Those that you fill begin with `struct_size`: clear the struct, and set that to its `sizeof`. 0 and NULL
// then select the defaults. A field that the library does not know must be 0, or the call fails with KEEL_UNSUPPORTED.
// Enums gain values.
#ifndef KEEL_KEEL_H
#define KEEL_KEEL_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
// NOLINTBEGIN(readability-identifier-naming): the names follow the conventions of C

// The library's version, such as "0.7.0".
const char* keel_version(void);

// Whether this thread is inside one of Keel's callbacks, where blocking functions fail.
int keel_in_callback(void);

// ---- Errors

// The values of keel_error::code. docs/reference/errors.md says what each means, and what to do.
enum keel_code {
  KEEL_NOT_LEADER = 1,
  KEEL_NO_LEADER = 2,
  KEEL_OVERLOADED = 3,
  KEEL_TOO_LARGE = 4,
  KEEL_WRONG_TERM = 5,
  KEEL_STOPPING = 6,
  KEEL_NO_DATA = 7,
  KEEL_DISCARDED = 8,
  KEEL_SESSION_EXPIRED = 9,
  KEEL_TIMED_OUT = 10,
  KEEL_LEADERSHIP_LOST = 11,
  KEEL_STORAGE_FAILED = 12,
  KEEL_INVALID = 13,
  KEEL_CORRUPT = 14,
  KEEL_IO = 15,
  KEEL_WRONG_CLUSTER = 16,
  KEEL_WRONG_NODE = 17,
  KEEL_WRONG_INCARNATION = 18,
  KEEL_WRONG_VERSION = 19,
  KEEL_LOCKED = 20,
  KEEL_EXISTS = 21,
  KEEL_NOT_FOUND = 22,
  KEEL_COMPACTED = 23,
  KEEL_UNSUPPORTED = 24,
  KEEL_FAILED = 25,  // also if memory is exhausted
  KEEL_CONFLICT = 26,
  KEEL_NO_QUORUM = 27,
  KEEL_DENIED = 28,
  KEEL_REPLY_LOST = 31  // the command was applied
};

// What is known about a command that ended with an error.
enum keel_outcome {
  KEEL_OUTCOME_NOT_APPENDED = 1,  // it is in no log; retrying is safe
  KEEL_OUTCOME_DISCARDED = 2,     // it will never be applied; retrying is safe
  KEEL_OUTCOME_UNKNOWN = 3        // it may still be applied
};

// Why a call has failed.
typedef struct keel_error {
  int code;                  // a keel_code
  int outcome;               // a keel_outcome
  const char* message;       // for people: what is wrong, where, and what to do
  uint64_t leader;           // with KEEL_NOT_LEADER: its id, or 0
  uint64_t first_available;  // with KEEL_COMPACTED: the lowest index that a consumer can ask for
  uint64_t other_history;    // with KEEL_COMPACTED: 1 if the position is from before a restore or recovery, else 0
} keel_error;

void keel_error_free(keel_error* error);
// A code's name in the manual, such as "timed_out". "unknown" for any other number.
const char* keel_code_name(int code);

// A name and its value. This struct never grows.
typedef struct keel_pair {
  const char* name;
  const char* value;
} keel_pair;

// ---- Lending a thread

// A thread of yours, on which one replica or client calls your functions. A language with a runtime needs that to keep
// the state of its threads, and a program to choose their signal masks. Open the handle, call `keel_thread_run` on a
// new thread, name the handle in one field of the options, open the replica or client, and call `keel_thread_stop`.
typedef struct keel_thread keel_thread;

keel_error* keel_thread_open(keel_thread** thread);
// Does Keel's work until `keel_thread_stop` was called and no replica or client uses the thread. Call it once. Blocks.
keel_error* keel_thread_run(keel_thread* thread);
// Does not wait. Afterwards, no further replica or client accepts the handle.
void keel_thread_stop(keel_thread* thread);
// Only after `keel_thread_run` has returned, or if that is never called.
void keel_thread_free(keel_thread* thread);

// ---- The state machine

// Collects the bytes that a callback returns.
typedef struct keel_buffer keel_buffer;
// Returns 0, or -1 for an invalid argument or without memory. Then the callback counts as failed, whatever it returns.
int keel_buffer_append(keel_buffer* buffer, const void* data, size_t size);

// A committed command, or a timer that fires. `data` and `timer_id` do not end with a 0 byte.
typedef struct keel_command {
  const char* data;
  size_t size;
  const char* timer_id;  // NULL unless this is a timer
  size_t timer_id_size;
  uint64_t index;
  uint64_t term;
  int64_t time_ms;   // the log's time, since the Unix epoch: the only clock that a state machine may use
  uint64_t version;  // the cluster's machine version at this command; 0 for a consumer
  const void* internal;
} keel_command;

// Sets a timer, or replaces the one with this id. When the log's time has reached `time_ms`, `execute` gets a command
// with this id and data: once, at the same index on every replica. Call it while `execute` has `command`. These errors
// are the same on every replica, and change nothing: KEEL_INVALID (empty id), KEEL_TOO_LARGE, KEEL_OVERLOADED,
// KEEL_WRONG_VERSION (a command of format level 1).
keel_error* keel_command_schedule(const keel_command* command, const void* id, size_t id_size, int64_t time_ms,
                                  const void* data, size_t size);
// Removes the timer with this id. Returns 1, or 0 if there is none or an argument is invalid.
int keel_command_cancel(const keel_command* command, const void* id, size_t id_size);
// With keel_machine::records_results: compares these bytes in place of this command's reply. Leave out what compatible
// releases may change, such as the text of an error. Call it inside `execute`; only the first call counts.
keel_error* keel_command_record_result(const keel_command* command, const void* data, size_t size);

// Commands that follow each other in the log. Only the first can be a timer.
typedef struct keel_run {
  const keel_command* commands;  // `count` of them, `command_size` bytes apart
  size_t command_size;
  size_t count;
  const char* bytes;  // the data of all, one after the other
  size_t size;
} keel_run;

// A state in memory, and the functions that work on it. They and the queries of reads run one at a time, and return 0
// for success. After a failure, what they have appended is the reason. Only `execute` is required.
typedef struct keel_machine {
  size_t struct_size;
  void* user;  // passed to each function
  // Applies a command, and appends its reply. Every replica gets the same commands in the same order, so state and
  // reply must depend on nothing else. A failure stops this machine for good, and those of the other replicas too:
  // answer a malformed command with a reply that says so.
  int (*execute)(void* user, const keel_command* command, keel_buffer* reply);
  // Snapshots: `save` appends the whole state, and `load` replaces the state with such bytes, from any replica. A machine
  // without the two is refused, unless it sets `keeps_whole_log`. keel_replica_open also refuses a state that an earlier
  // replica has left behind. To recognize it, opening and closing call `digest`, or else `save` if the state is small.
  int (*save)(void* user, keel_buffer* state);
  int (*load)(void* user, const char* state, size_t size, keel_buffer* reason);
  // Answers keel_client_read. A failure becomes the client's error. NULL: such reads are refused.
  int (*answer)(void* user, const char* query, size_t size, keel_buffer* reply);
  // A hash of the state, within a few milliseconds. A replica whose hash differs from the majority's stops serving.
  // NULL: replicas compare their snapshots, which only raises an alarm.
  int (*digest)(void* user, uint64_t* hash, keel_buffer* reason);
  uint64_t version;  // the newest version of the machine that this program has, below 2^32. Default: 1

  // Replaces `execute`, for a language that is costly to enter. Applies the first command and as many more as it likes,
  // and appends each reply after its size, as a uint64_t. Return within a few milliseconds if you can: only that counts
  // as progress.
  int (*execute_run)(void* user, const keel_run* run, keel_buffer* replies);
  // Replaces `save`, for a state that is too large to copy. Appends the bytes from `offset` on, as many as it likes,
  // and none at the end. Offset 0 begins a snapshot of the state as it is then: commands run between the pieces, and
  // must not show in them.
  int (*save_piece)(void* user, uint64_t offset, keel_buffer* piece);
  // Optional. Called when a snapshot that `save_piece` has begun is finished or given up, before the next one begins.
  void (*save_end)(void* user);
  // Replaces `load`. Offset 0 begins a snapshot, so drop earlier pieces then. Pieces have any size, and an empty one is
  // the end.
  int (*load_piece)(void* user, uint64_t offset, const char* piece, size_t size, keel_buffer* reason);
  // Sets the lowest version that understands this command, which may be any bytes. While the cluster's version is
  // lower, the command fails with KEEL_WRONG_VERSION; if this function fails, with KEEL_INVALID. It must be quick and
  // must not use the state: it is called at any time, on the replica's thread or keel_replica_options::versions_on.
  int (*version_needed_for)(void* user, const char* command, size_t size, uint64_t* version, keel_buffer* reason);
  // The highest version that `version_needed_for` ever sets, or 0. Once the cluster has it, that function is no longer
  // called.
  uint64_t max_version_needed;
  // For a machine without `digest` whose snapshots differ although the states are equal: a hash that is compared in
  // their place. It may take long, and a difference only raises an alarm. Return KEEL_UNSUPPORTED to have the snapshots
  // compared after all.
  int (*loose_digest)(void* user, uint64_t* hash, keel_buffer* reason);
  // 1: the replies are the same on all replicas, so Keel can stop a release that changes past ones: see
  // docs/guide/upgrades.md.
  int64_t records_results;

  // Only for a binding whose calls have the typed encoding of the Python package: see "Schemas" in
  // docs/internals/formats.md. Without `version_needed_for`, a call then needs the version that it names.
  const char* schema;
  // Required with `schema`. Gets the cluster's schema before a command or a snapshot, if it has changed. The machine
  // must read each call with only the parts that were recorded before its index.
  int (*use_schema)(void* user, const char* recorded, size_t size, keel_buffer* reason);
  // 1: the machine has no snapshots on purpose, and its log grows until the disk is full.
  int64_t keeps_whole_log;
} keel_machine;

// Only for a machine with a `schema` that cannot read this timer. Returns 1 if the replica will take the leader's state
// instead, and 0 if the command must fail.
int keel_command_report_unreadable(const keel_command* command);

// ---- SQL, for a replica with `sqlite_file`

// The types of SQLite.
enum keel_value_type {
  KEEL_SQL_NULL = 0,
  KEEL_SQL_INTEGER = 1,
  KEEL_SQL_REAL = 2,
  KEEL_SQL_TEXT = 3,
  KEEL_SQL_BLOB = 4
};

// A parameter, or a column of a row. This struct never grows.
typedef struct keel_value {
  int64_t type;  // a keel_value_type, which says which of the other fields count
  int64_t integer;
  double real;
  const char* data;  // in a row, followed by a 0 byte
  size_t size;
} keel_value;

// What the last statement has returned.
typedef struct keel_rows {
  const char* const* columns;  // their names
  size_t column_count;
  const keel_value* values;  // row after row
  size_t row_count;
  int64_t changes;     // rows that it has inserted, updated or deleted
  int64_t last_rowid;  // of the latest row that this command has inserted
} keel_rows;

// Runs one or more statements, which take their `?` from `parameters` in turn. Call it in `execute`, or to read in a
// query, `answer` or `metrics`. `rows` may be NULL. docs/reference/sqlite.md says which SQL is allowed. Errors:
// KEEL_CONFLICT (a constraint), KEEL_INVALID (any other fault of the SQL), KEEL_TOO_LARGE (also for 256 MiB of rows),
// and KEEL_IO, which in `execute` stops this replica.
keel_error* keel_sql(const char* statements, const keel_value* parameters, size_t count, keel_rows** rows);
void keel_rows_free(keel_rows* rows);
// The `sqlite3*` that `keel_sql` uses here, for SQLite's own functions. NULL elsewhere, and in an `execute` on
// `machine_on`.
void* keel_sql_connection(void);

// ---- Your program's metrics

// Collects the metrics for one request to the admin port.
typedef struct keel_metrics keel_metrics;

// Add a sample: of a value that goes up and down, or of one that only grows, whose name should end in "_total". At most
// 8 labels, and 10,000 samples for one request. What Prometheus would not accept in a name is replaced by "_".
keel_error* keel_metrics_gauge(keel_metrics* metrics, const char* name, const char* help, double value,
                               const keel_pair* labels, size_t count);
keel_error* keel_metrics_counter(keel_metrics* metrics, const char* name, const char* help, uint64_t value,
                                 const keel_pair* labels, size_t count);

// ---- Results and options of calls

// What a call returns. Each function says which fields it sets; the others are 0.
typedef struct keel_result {
  const char* data;  // followed by a 0 byte, which `size` does not count
  size_t size;
  uint64_t index;
  uint64_t term;
  uint64_t offset;   // of a piece of a snapshot
  uint64_t is_last;  // likewise
} keel_result;

// A blocking function accepts NULL in place of `keel_result**` if you need no result.
void keel_result_free(keel_result* result);
// Only for the unit tests that a binding offers: what a cluster does with keel_machine::schema if all members have it,
// and `version`. Fails with KEEL_INVALID if they would not start. Otherwise `data` replaces `recorded` and `index`
// replaces `used_version` before `call`, which is the entry `index`, or NULL at a start. After `is_last`, no call
// changes them.
keel_error* keel_schema_follow(const char* schema, uint32_t version, const char* recorded, uint32_t used_version,
                               const void* call, size_t size, uint64_t index, keel_result** result);
// Gets either an error or a result; the other is NULL.
typedef void (*keel_done)(void* user, const keel_error* error, const keel_result* result);

// How fresh a read must be.
enum keel_read_level {
  KEEL_READ_LINEARIZABLE = 0,  // sees every write that was acknowledged anywhere before the call
  KEEL_READ_LEASE = 1,         // likewise, but a leader with a lease (`lease_ms`) asks nobody. Relies on clocks
  KEEL_READ_BOUNDED = 2,       // sees every write that was acknowledged up to `max_age_ms` ago
  KEEL_READ_LOCAL = 3          // sees what this replica has applied, which may be old
};

// Options of one call. NULL selects the defaults.
typedef struct keel_call_options {
  size_t struct_size;
  int64_t timeout_ms;  // includes the wait for a leader. Default: 10 s, and a minute for a change of members
  int64_t max_age_ms;  // for KEEL_READ_BOUNDED. Default: 1 s
  int64_t read_level;  // a keel_read_level
  // A command enters the log only in this term, and otherwise fails with KEEL_WRONG_TERM. 0: in any. A client refuses it
  // with KEEL_UNSUPPORTED, and calls that submit no command ignore it.
  uint64_t expected_term;
} keel_call_options;

// ---- The replica

// One replica of a cluster: a log on disk, connections to its peers, and a thread.
typedef struct keel_replica keel_replica;

// A member and its "host:port". This struct never grows.
typedef struct keel_member {
  uint64_t id;
  const char* address;
} keel_member;

// A server's id from its numbered host name. The id is the number plus one: "kv-0" and "kv-0.kv.shop.svc" give 1. NULL
// means this machine's name. KEEL_INVALID: a name without a number, an IP address, or a container's random name.
keel_error* keel_id_from_host_name(const char* name, uint64_t* id);

// What a replica may do while its directory is empty (docs/guide/membership.md). 0 means JOIN_OR_FOUND, which suits
// every start. NEW_CLUSTER may only found a cluster, and EXISTING may only join one.
enum keel_start { KEEL_START_NEW_CLUSTER = 1, KEEL_START_EXISTING = 2, KEEL_START_JOIN_OR_FOUND = 3 };
// Whether a replica with certificates still speaks plain text: see docs/guide/security.md.
enum keel_tls_mode { KEEL_TLS_REQUIRED = 0, KEEL_TLS_OPTIONAL = 1, KEEL_TLS_OFF = 2 };
// A healthy cluster has no lines above KEEL_LOG_INFO.
enum keel_log_level {
  KEEL_LOG_TRACE = 0,
  KEEL_LOG_DEBUG = 1,
  KEEL_LOG_INFO = 2,
  KEEL_LOG_WARN = 3,
  KEEL_LOG_ERROR = 4
};
// Gets one line of the log. `subject` is a word such as "election".
typedef void (*keel_log)(void* user, int level, const char* subject, const char* text);

// Turns off a time or another option whose 0 means its default.
enum keel_time { KEEL_NONE = -1 };

// What `keel_replica_open` needs. `cluster`, `id`, `members` and `directory` are required.
// docs/reference/options-and-limits.md has more about each option, under ReplicaOptions.
typedef struct keel_replica_options {
  size_t struct_size;
  const char* cluster;         // its name
  uint64_t id;                 // this replica, one of `members`
  const keel_member* members;  // on the first start, the same on every member. After that the log knows them
  size_t member_count;
  const char* directory;  // for log and snapshots; created if necessary, and locked

  // The members at the cluster's very first start, for an empty directory if they have changed since.
  const keel_member* first_members;
  size_t first_member_count;
  // Joins the cluster whose replicas have these admin ports. `members` then need only have this replica.
  const char* const* join_through;
  size_t join_through_count;
  const char* listen;  // for the other members, if not at this member's own address

  int start;     // a keel_start
  int sessions;  // 1 in a cluster that release 0.6 has run with it, until format level 5. Otherwise it is not needed
  // 1: the machine and the queries run on a thread of their own, so that a slow one causes no election. 0: on the
  // replica's thread.
  int machine_thread;
  // 1: `log` and the `done` of all calls run on another thread, in order, and may be slow. While 65,536 results wait
  // there, calls fail with KEEL_OVERLOADED; while 10,000 lines wait, further ones are dropped and counted.
  int callback_thread;

  int64_t election_timeout_ms;    // default: 1 s
  int64_t heartbeat_interval_ms;  // at most a third of that. Default: 100 ms
  int64_t lease_ms;  // for KEEL_READ_LEASE: as leader, this replica makes it the shared setting, unless there is one
  int64_t check_interval_ms;    // between comparisons of the members' states, or KEEL_NONE. Default: 5 minutes
  uint64_t snapshot_log_bytes;  // of commands between two snapshots. Default: 64 MiB
  uint64_t max_held_log_bytes;  // that named consumers keep from compaction. Default: 1 GiB

  // The admin port and the port for clients: "host:port", where 0 picks a port. NULL: there is none. Each needs a file
  // with a token, unless it is on a loopback address or there is TLS.
  const char* admin_listen;
  const char* admin_token_file;
  const char* client_listen;
  const char* client_token_file;
  size_t client_max_connections;    // default: 1,000
  size_t client_max_request_bytes;  // default: 1 MiB

  const char* tls_directory;  // with the files of `keelctl cert`. NULL: no TLS
  int64_t tls_mode;           // a keel_tls_mode

  const char* log_levels;  // such as "warn,election=debug". Default: "info"
  keel_log log;            // must not block. NULL: warnings and errors go to standard error
  // Called once when the replica has closed, after all other callbacks, so it may free what they use. Not called if
  // `open` fails.
  void (*closed)(void* user);
  void* user;  // for `log` and `closed`

  // With `machine_thread`: a machine that has work and finishes none of it for this long counts as hung. The replica is
  // then not ready, and hands its leadership over. Set it above the time of your slowest call, or to KEEL_NONE.
  // Default: 10 s.
  int64_t max_machine_stall_ms;

  // Like `machine_thread` and `callback_thread`, with threads that you lend.
  keel_thread* machine_on;
  keel_thread* callbacks_on;
  // Runs keel_machine::version_needed_for. If slow answers have cost the replica's thread 250 ms within one second, the
  // commands in the rest of that second count as needing the machine's own version.
  keel_thread* versions_on;

  // Further options, such as {"max_log_bytes", "10 GiB"}. docs/reference/c.md lists them.
  const keel_pair* tuning;
  size_t tuning_count;

  // Keeps the log and the state in this SQLite database, best inside `directory`. `execute` and queries use `keel_sql`.
  // If `execute` fails, its changes are undone, and what it has appended is the reply. It may be called again for a
  // command whose changes were undone, so keep no other state. It runs on `machine_on` or on the database's thread. The
  // machine has no snapshot or digest functions and no `execute_run`. KEEL_UNSUPPORTED if the library was built without
  // SQLite.
  const char* sqlite_file;
  const char* sqlite_schema;  // creates the first tables; the same on every replica, and never changed

  // Adds your metrics to those of the admin port, and gets `user`. It runs where queries do, so it may read a state in
  // memory. If that thread is busy for 250 ms or a quarter of the election timeout, the request gets the previous
  // values.
  void (*metrics)(void* user, keel_metrics* metrics);

  // 1: the cluster has the maps, locks, queues and counters of keel/recipes.h, beside your machine, which may then be
  // NULL. Set it on every replica. It does not work with `sqlite_file`.
  int64_t recipes;

  // The cluster never has fewer voters than this. It must be the same on all first members, and cannot change later.
  // Default: a majority of the first members, or whatever an existing cluster has.
  uint64_t min_election_voters;

  // How long closing may wait for a last snapshot, from which the next release starts without executing old commands.
  // KEEL_NONE: no snapshot. Default: 10 s for a machine in memory with `records_results`, and otherwise none.
  int64_t closing_snapshot_time_ms;
  // With `records_results`: any text that changes whenever the machine's code does. The default covers the executable,
  // and the shared objects that have the machine's functions.
  const char* release;
  // Where the others reach this replica, if it is not in `members`. It then needs `join_through`.
  const char* own_address;
  // With `records_results`: keeps this replica unready if its release gives other results than the leader's, until
  // `keelctl accept-release`.
  int64_t hold_differing_release;
  int64_t reserved;  // ignored
  // 0 or 1: this replica's commands are applied once, and in the order of their submission. KEEL_NONE: they have neither
  // order nor repetition.
  int64_t exactly_once;
  // A text of at most 255 bytes that all members find in keel_member_status::data, such as the address at which this
  // one serves your users. NULL: what is recorded stays.
  const char* member_data;
  // Runs up to this many queries at the same time, each on a thread of Keel's own; at most 256. Implies `machine_thread`.
  // No query runs beside a command, and queries must change nothing. It does not work with `sqlite_file`.
  int64_t query_threads;
} keel_replica_options;

// Starts a replica. The machine's functions may be called before this returns. Blocks, for a few seconds at most
// besides reading the log. Errors: KEEL_INVALID options, KEEL_LOCKED (the directory is in use), KEEL_IO (an address),
// KEEL_WRONG_CLUSTER, KEEL_WRONG_NODE, KEEL_CORRUPT and others, with messages for the person who starts the server.
keel_error* keel_replica_open(const keel_replica_options* options, const keel_machine* machine, keel_replica** replica);
// Hands over leadership, answers all pending calls, ends the tasks and unlocks the directory. Afterwards no callback
// runs, and calls with this handle, its sessions and its consumers fail with KEEL_STOPPING. May be repeated. Blocks,
// and also fails inside a task.
keel_error* keel_replica_close(keel_replica* replica);
// Closes the replica, and frees the handle. Inside a callback or a task it returns at once, and the replica closes in
// the background: `closed` says when. Sessions, consumers and tasks are freed separately, before or after.
void keel_replica_free(keel_replica* replica);

// Replicates a command, on any member. The result has the machine's reply, and the command's `index` and `term`. While
// there is no leader, the command waits. After an error, keel_error::outcome says whether it may still be applied. At
// most 65,536 calls and 128 MiB of commands may be pending; further ones fail with KEEL_OVERLOADED. Blocks.
keel_error* keel_replica_submit(keel_replica* replica, const void* command, size_t size,
                                const keel_call_options* options, keel_result** result);
keel_error* keel_replica_submit_async(keel_replica* replica, const void* command, size_t size,
                                      const keel_call_options* options, keel_done done, void* user);

// The outcomes of several commands, in their order. Each has a result or an error; the other is NULL.
typedef struct keel_results {
  const keel_result* const* results;
  const keel_error* const* errors;
  size_t count;
} keel_results;

void keel_results_free(keel_results* results);
// Gets either an error or the outcomes; the other is NULL.
typedef void (*keel_results_done)(void* user, const keel_error* error, const keel_results* results);

// Submits many commands with one call, which is faster. They are separate commands: others may come between them, and
// each can fail alone. An error of the call itself means that none was submitted. Blocks.
keel_error* keel_replica_submit_all(keel_replica* replica, const char* const* commands, const size_t* sizes,
                                    size_t count, const keel_call_options* options, keel_results** results);
keel_error* keel_replica_submit_all_async(keel_replica* replica, const char* const* commands, const size_t* sizes,
                                          size_t count, const keel_call_options* options, keel_results_done done,
                                          void* user);

// Waits until keel_status::not_ready is NULL. KEEL_TIMED_OUT says why it is not; a replica that has failed gives
// KEEL_FAILED at once. At most 1,024 calls may wait. Blocks.
keel_error* keel_replica_wait_until_ready(keel_replica* replica, const keel_call_options* options);
keel_error* keel_replica_wait_until_ready_async(keel_replica* replica, const keel_call_options* options, keel_done done,
                                                void* user);

// Reads the state, and appends an answer. The state is that after the entry `index`, whose time is `time_ms`. Returns
// 0, or another number to end the read with KEEL_FAILED.
typedef int (*keel_query)(void* user, uint64_t index, int64_t time_ms, keel_buffer* answer);
// Calls `query` between two commands, when the state is as fresh as `options` ask. The result has its answer and
// `index`. Retrying is always safe. Blocks.
keel_error* keel_replica_read(keel_replica* replica, keel_query query, void* user, const keel_call_options* options,
                              keel_result** result);
// `query` and `done` get the same `user`.
keel_error* keel_replica_read_async(keel_replica* replica, keel_query query, const keel_call_options* options,
                                    keel_done done, void* user);

// ---- Sessions

// Commands that are applied exactly once, and in the order of their submission. Many may be pending at a time. The first
// command opens the session in the log, and an expired session is renewed.
typedef struct keel_session keel_session;
// Gets either an error, or a session that is yours to free.
typedef void (*keel_session_done)(void* user, const keel_error* error, keel_session* session);

// Needs no leader. Errors: KEEL_STOPPING; KEEL_UNSUPPORTED in a cluster that has no sessions yet. Blocks.
keel_error* keel_session_open(keel_replica* replica, const keel_call_options* options, keel_session** session);
keel_error* keel_session_open_async(keel_replica* replica, const keel_call_options* options, keel_session_done done,
                                    void* user);
// Like `keel_replica_submit`, but an attempt with an unknown outcome is repeated too, until the timeout. Blocks.
keel_error* keel_session_submit(keel_session* session, const void* command, size_t size,
                                const keel_call_options* options, keel_result** result);
keel_error* keel_session_submit_async(keel_session* session, const void* command, size_t size,
                                      const keel_call_options* options, keel_done done, void* user);
// The session ends when its pending commands are answered.
void keel_session_free(keel_session* session);

// ---- Work on the leader

// A function that runs whenever its replica leads.
typedef struct keel_task keel_task;
// One time of leadership. Valid, on any thread, until the function that got it returns.
typedef struct keel_leadership keel_leadership;
// Does the work of one time of leadership.
typedef void (*keel_task_function)(void* user, keel_leadership* leadership);

// Calls `function` on a thread of its own, each time this replica becomes ready to lead. It may block and use blocking
// functions, and must return soon after the leadership has ended. `ended` may be NULL; it is called once, when the task
// or the replica has ended and `function` has returned for the last time.
keel_error* keel_replica_while_leading(keel_replica* replica, keel_task_function function, void (*ended)(void* user),
                                       void* user, keel_task** task);
// The fencing token: higher than that of every earlier run on any member. A deposed leader may not know it yet, so send
// the token with each write to another system, and let that refuse a lower one than it has seen.
uint64_t keel_leadership_token(const keel_leadership* leadership);
// Waits until the function should return, but at most `timeout_ms`: 0 only asks, and KEEL_NONE has no limit. Returns 1
// if it should.
int keel_leadership_wait(keel_leadership* leadership, int64_t timeout_ms);
// Ends this run's part in the leadership: `keel_leadership_wait` returns 1 on all threads.
void keel_leadership_end(keel_leadership* leadership);
// Call it before the function returns after an error. The reason is logged, and the function is called again after a
// pause of 1 to 32 s. Otherwise it is called again with the next leadership.
void keel_leadership_fail(keel_leadership* leadership, const char* reason);
// Asks the function to return, and does not call it again. Does not wait: `ended` says when it has returned.
void keel_task_stop(keel_task* task);
// Like `keel_task_stop`, and frees the handle. Waits until it has returned, except inside a callback or a task.
void keel_task_free(keel_task* task);

// ---- Status, members, users and backups

// A replica's part in the protocol.
enum keel_role { KEEL_FOLLOWER = 0, KEEL_CANDIDATE = 1, KEEL_LEADER = 2 };
// What a member may do. In a change, 0 keeps the role.
enum keel_member_role { KEEL_MEMBER_NONE = 1, KEEL_MEMBER_LEARNER = 2, KEEL_MEMBER_VOTER = 3, KEEL_MEMBER_WITNESS = 4 };
// What a user may do; each role includes the one before. In a change, 0 keeps the role.
enum keel_user_role { KEEL_USER_NONE = 1, KEEL_USER_READ = 2, KEEL_USER_WRITE = 3, KEEL_USER_ADMIN = 4 };

// A member, as this replica's log has it.
typedef struct keel_member_status {
  uint64_t id;
  const char* address;
  int role;  // a keel_member_role
  int priority;
  const char* data;  // its `member_data`; never NULL
} keel_member_status;

// A user, likewise.
typedef struct keel_user_status {
  const char* name;
  int role;  // a keel_user_role
  int is_enabled;
} keel_user_status;

// What a replica knows about itself and the cluster.
typedef struct keel_status {
  uint64_t id;
  uint64_t leader;  // 0: not known
  uint64_t term;
  uint64_t commit;
  uint64_t applied;
  uint64_t first;  // the log has the entries from `first` to `last`
  uint64_t last;
  uint64_t snapshot;            // the last entry in the newest one; 0: there is none
  uint64_t timers;              // that have not fired yet
  int role;                     // a keel_role
  int is_member;                // 0: it was removed, or has not been added yet
  const keel_error* not_ready;  // why a command would be refused now, or wait for long; NULL: it would not
  const keel_error* failure;    // NULL unless the replica or its machine has failed
  const char* admin_address;    // numeric; empty if there is no such port
  const char* client_address;
  uint64_t members_index;  // of the entry that last changed them
  const keel_member_status* const* members;
  size_t member_count;
  const keel_user_status* const* users;
  size_t user_count;
  const keel_pair* settings;  // each setting that members can share, with the value that this replica uses
  size_t setting_count;
  const keel_pair* shared_settings;  // those that the cluster has set
  size_t shared_setting_count;
  uint64_t machine_version;  // the cluster's
} keel_status;

// Blocks, for one turn of the replica's thread.
keel_error* keel_replica_status(keel_replica* replica, keel_status** status);
void keel_status_free(keel_status* status);

// Changes one member. What is 0 stays as it is. New members add themselves: keel_replica_options::join_through.
typedef struct keel_member_change {
  size_t struct_size;
  uint64_t id;
  const char* address;
  int64_t role;  // a keel_member_role; KEEL_MEMBER_NONE removes the member
  int has_priority;
  int priority;  // 0 to 255; the member with the highest should lead. Members begin with 100
  // A removal holds the id out of the cluster, so that its server does not return by itself. -1, set alone, admits the
  // id again; with KEEL_MEMBER_NONE, the removal does not hold. 1 holds out an id that is not a member.
  int64_t hold;
} keel_member_change;

// Makes an array of changes, all at once. Unless `expected` is 0, keel_status::members_index must still have that
// value, or the call fails with KEEL_CONFLICT. The result has the `index` of the change. docs/guide/membership.md has
// the other errors. Blocks.
keel_error* keel_replica_change_members(keel_replica* replica, const keel_member_change* changes, size_t count,
                                        uint64_t expected, const keel_call_options* options, keel_result** result);
keel_error* keel_replica_change_members_async(keel_replica* replica, const keel_member_change* changes, size_t count,
                                              uint64_t expected, const keel_call_options* options, keel_done done,
                                              void* user);

// Changes settings that all members share, such as {"election_timeout", "2s"}; the value "default" returns to each
// member's own option. docs/guide/membership.md describes them. Repeating a change does no harm. The result has the
// `index` of the change. Blocks.
keel_error* keel_replica_change_settings(keel_replica* replica, const keel_pair* settings, size_t count,
                                         const keel_call_options* options, keel_result** result);
keel_error* keel_replica_change_settings_async(keel_replica* replica, const keel_pair* settings, size_t count,
                                               const keel_call_options* options, keel_done done, void* user);

// Makes the member `to` the leader; with 0, the other member that has the most complete log. Works on any member, and
// takes a few election timeouts at most. Errors: KEEL_NO_LEADER, KEEL_INVALID (it cannot lead), KEEL_NO_QUORUM (no
// other can), KEEL_TIMED_OUT, KEEL_LEADERSHIP_LOST (another one leads now). Blocks.
keel_error* keel_replica_transfer_leadership(keel_replica* replica, uint64_t to);
keel_error* keel_replica_transfer_leadership_async(keel_replica* replica, uint64_t to, keel_done done, void* user);

// What a comparison of states says about the cluster. INCOMPLETE: no difference was found, but some member was not
// compared.
enum keel_check_outcome { KEEL_CHECK_EQUAL = 0, KEEL_CHECK_INCOMPLETE = 1, KEEL_CHECK_DIFFER = 2 };
// What it says about one member, relative to a majority of the voters.
enum keel_verdict { KEEL_VERDICT_UNKNOWN = 0, KEEL_VERDICT_AGREES = 1, KEEL_VERDICT_DIFFERS = 2 };

// One member in a comparison.
typedef struct keel_member_check {
  uint64_t id;
  int verdict;     // a keel_verdict
  int is_stopped;  // 1: it has stopped serving because its state differs
} keel_member_check;

// One comparison of all members' states.
typedef struct keel_check {
  uint64_t index;   // of the entry at which they were compared
  int64_t outcome;  // a keel_check_outcome
  const keel_member_check* const* members;
  size_t member_count;
} keel_check;

void keel_check_free(keel_check* check);
// Gets either an error or a check; the other is NULL.
typedef void (*keel_check_done)(void* user, const keel_error* error, const keel_check* check);

// Lets all members compare their states now. After the timeout, a minute by default, the check has what is known then.
// Blocks.
keel_error* keel_replica_verify(keel_replica* replica, const keel_call_options* options, keel_check** check);
keel_error* keel_replica_verify_async(keel_replica* replica, const keel_call_options* options, keel_check_done done,
                                      void* user);

// Adds, changes or removes a user. What is 0 stays as it is.
typedef struct keel_user_change {
  size_t struct_size;
  const char* name;
  const char* password;  // replaces all passwords; "" leaves none
  int role;              // a keel_user_role; a new user needs one
  int enabled;           // 1 enables the user, -1 disables it
  int remove;            // 1 removes the user, and revokes its certificates
  int force;             // 1 also allows a change after which there is no administrator
} keel_user_change;

// Changes a user on all members. Repeating a change does no harm. Blocks.
keel_error* keel_replica_change_user(keel_replica* replica, const keel_user_change* change,
                                     const keel_call_options* options);
keel_error* keel_replica_change_user_async(keel_replica* replica, const keel_user_change* change,
                                           const keel_call_options* options, keel_done done, void* user);

// Saves a snapshot of all that this replica has applied. The result has its last `index`, once it is durable. The
// timeout limits only the wait until the save can begin. Blocks.
keel_error* keel_replica_take_snapshot(keel_replica* replica, const keel_call_options* options, keel_result** result);
keel_error* keel_replica_take_snapshot_async(keel_replica* replica, const keel_call_options* options, keel_done done,
                                             void* user);

// Writes a backup into a new file, while the replica serves. It has every write that was acknowledged before; with
// KEEL_READ_LOCAL, what this replica has applied, which needs no leader. The timeout does not limit the copying. The
// result has the `index` and `term` of its last entry. Errors: KEEL_EXISTS, KEEL_UNSUPPORTED (no `save`), and more in
// docs/guide/backup-and-recovery.md. Blocks.
keel_error* keel_replica_backup(keel_replica* replica, const char* path, const keel_call_options* options,
                                keel_result** result);
keel_error* keel_replica_backup_async(keel_replica* replica, const char* path, const keel_call_options* options,
                                      keel_done done, void* user);
// Makes the empty directory of one member of a new cluster from a backup. Do it for every member, and open each with
// the same options. Name or members must differ from the old cluster's. `above` is 0; only after a wrong clock is it the
// highest fencing token that an earlier cluster has given out. Blocks.
keel_error* keel_restore(const keel_replica_options* options, const char* path, uint64_t above);

// ---- The client

// A connection to a cluster, for a program outside it. It finds the leader, and repeats calls while that is safe.
typedef struct keel_client keel_client;

// What `keel_client_open` needs. `cluster` and `servers` are required.
typedef struct keel_client_options {
  size_t struct_size;
  const char* cluster;
  const char* const* servers;  // the `client_listen` of all replicas
  size_t server_count;
  const char* token_file;
  const char* tls_directory;
  const char* user_name;  // signs in with the password in `password_file`, or with this user's certificate
  const char* password_file;
  int exactly_once;  // as for a replica
  // These four as for a replica. `log` gets a warning for each connection that is lost or refused; NULL: nobody does.
  int callback_thread;
  keel_log log;
  void (*closed)(void* user);
  void* user;
  keel_thread* callbacks_on;  // as for a replica
} keel_client_options;

// Connects at the first call, so no server need run now.
keel_error* keel_client_open(const keel_client_options* options, keel_client** client);
// These two as for a replica.
keel_error* keel_client_close(keel_client* client);
void keel_client_free(keel_client* client);

// As `keel_replica_submit`, with at most 10,000 calls and 64 MiB pending. KEEL_INVALID: no server accepts this client.
// KEEL_DENIED: its role does not allow it. Blocks.
keel_error* keel_client_submit(keel_client* client, const void* command, size_t size, const keel_call_options* options,
                               keel_result** result);
keel_error* keel_client_submit_async(keel_client* client, const void* command, size_t size,
                                     const keel_call_options* options, keel_done done, void* user);
// The result has the reply of keel_machine::answer. Blocks.
keel_error* keel_client_read(keel_client* client, const void* query, size_t size, const keel_call_options* options,
                             keel_result** result);
keel_error* keel_client_read_async(keel_client* client, const void* query, size_t size,
                                   const keel_call_options* options, keel_done done, void* user);

// ---- Commands without callbacks

// Collects the answers to commands, for an event loop or a language that is costly to enter. Replicas, sessions and
// clients may share one. Only one thread at a time may take from it.
typedef struct keel_queue keel_queue;

// Commands for a queue. They have consecutive tickets, by which you know their answers.
typedef struct keel_submission {
  size_t struct_size;
  const char* bytes;  // of all commands, one after the other
  const uint64_t* sizes;
  size_t count;
  uint64_t first_ticket;
  int64_t timeout_ms;      // default: 10 s
  uint64_t expected_term;  // as in keel_call_options
} keel_submission;

// The answer to one command. This struct never grows.
typedef struct keel_answer {
  uint64_t ticket;
  const keel_error* error;  // NULL: the command was applied, and the other fields count
  uint64_t index;
  uint64_t term;
  uint64_t begin;  // of its reply in keel_answers::bytes
  uint64_t end;
} keel_answer;

// Answers in the order of their arrival.
typedef struct keel_answers {
  const keel_answer* answers;
  size_t count;
  const char* bytes;
  size_t size;
} keel_answers;

keel_error* keel_queue_open(keel_queue** queue);
// A file descriptor for `poll`, which is readable while there are answers. Only Keel reads and closes it.
keel_error* keel_queue_descriptor(keel_queue* queue, int* descriptor);
// Takes all answers, which are valid until the next call. If there is none, waits for one at most `timeout_ms`, which
// may be 0; inside a callback it does not wait. Returns NULL if there is none then.
const keel_answers* keel_queue_take(keel_queue* queue, int64_t timeout_ms);
// Answers that arrive later are dropped.
void keel_queue_free(keel_queue* queue);

// Like the `submit_async` of each handle, for each command. Unless the call fails, each gets exactly one answer. While
// 65,536 answers wait in the queue, it fails with KEEL_OVERLOADED.
keel_error* keel_replica_submit_to(keel_replica* replica, keel_queue* queue, const keel_submission* commands);
keel_error* keel_session_submit_to(keel_session* session, keel_queue* queue, const keel_submission* commands);
keel_error* keel_client_submit_to(keel_client* client, keel_queue* queue, const keel_submission* commands);

// ---- Following the log

// Reads the commands and timers that the machine has executed: in order, each once, without gaps, and only when you
// ask. An error changes nothing. Only one call may be pending; another fails with KEEL_CONFLICT.
typedef struct keel_consumer keel_consumer;

// Identifies one sequence of commands, which begins when a cluster is founded, restored or recovered. Never gains
// fields.
typedef struct keel_history {
  uint64_t number;  // 0: not known
  uint64_t rank;    // higher in a newer history
} keel_history;

// Options of a consumer. NULL selects the defaults.
typedef struct keel_follow_options {
  size_t struct_size;
  const char* name;         // with one, all members keep what this consumer still needs, until `keel_consumer_release`
  int64_t wait_ms;          // for a new command, or KEEL_NONE. Default: 10 s
  int64_t timeout_ms;       // how much longer a call may take. Default: 30 s
  size_t max_bytes;         // of a batch, and of a piece of a snapshot. Default: 1 MiB
  int64_t linger_ms;        // between small batches, or KEEL_NONE. Default: 5 ms
  uint64_t history_number;  // these two as `keel_consumer_history` gave them for the first index; 0: not checked
  uint64_t history_rank;
} keel_follow_options;

// Commands in log order; none if `wait_ms` has passed.
typedef struct keel_batch {
  const keel_command* const* commands;
  size_t count;
} keel_batch;

void keel_batch_free(keel_batch* batch);
// Gets either an error or a batch; the other is NULL.
typedef void (*keel_batch_done)(void* user, const keel_error* error, const keel_batch* batch);

// Follows from the index `from` on; 0 and 1 both mean the beginning.
keel_error* keel_replica_follow(keel_replica* replica, uint64_t from, const keel_follow_options* options,
                                keel_consumer** consumer);
keel_error* keel_client_follow(keel_client* client, uint64_t from, const keel_follow_options* options,
                               keel_consumer** consumer);
// The next batch. With a name, the call also says that you no longer need the earlier ones. KEEL_COMPACTED: the log
// begins at keel_error::first_available; follow from there, or read a snapshot. With keel_error::other_history, read a
// snapshot. Blocks.
keel_error* keel_consumer_next(keel_consumer* consumer, keel_batch** batch);
keel_error* keel_consumer_next_async(keel_consumer* consumer, keel_batch_done done, void* user);
// The next piece of what `save` has written. The result has the bytes, their `offset`, `is_last`, and the snapshot's
// `index`. Offset 0 begins a snapshot, so drop earlier pieces then. After the last one, batches go on with the command
// after the snapshot. Blocks.
keel_error* keel_consumer_read_snapshot(keel_consumer* consumer, keel_result** piece);
keel_error* keel_consumer_read_snapshot_async(keel_consumer* consumer, keel_done done, void* user);
// Lets the cluster forget the consumer's name. Blocks.
keel_error* keel_consumer_release(keel_consumer* consumer);
keel_error* keel_consumer_release_async(keel_consumer* consumer, keel_done done, void* user);
// Where the next batch begins; 0 for NULL. Store it with the effects of the batches so far.
uint64_t keel_consumer_position(const keel_consumer* consumer);
// The history that the position belongs to; zeros for NULL. Store it with the position.
keel_history keel_consumer_history(const keel_consumer* consumer);
// Ends a pending call, and all later ones, with KEEL_STOPPING. A name stays in force.
void keel_consumer_close(keel_consumer* consumer);
// Closes the consumer, and frees the handle. The `done` of a pending call may still follow.
void keel_consumer_free(keel_consumer* consumer);

// NOLINTEND(readability-identifier-naming)
#ifdef __cplusplus
}
#endif

#endif
