// The counter of examples/hello in C23. Type a number to add it, or "sum" to read.
#include <inttypes.h>
#include <keel/keel.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t number_in(const char* data, size_t size) {
  char text[64] = {};  // `data` does not end with a 0 byte
  memcpy(text, data, size < sizeof text ? size : sizeof text - 1);
  return strtoull(text, nullptr, 10);
}

static int save(void* sum, keel_buffer* state) {
  char text[24];
  const int size = snprintf(text, sizeof text, "%" PRIu64, *(uint64_t*)sum);
  return keel_buffer_append(state, text, (size_t)size);
}

static int load(void* sum, const char* state, size_t size, keel_buffer* /*reason*/) {
  *(uint64_t*)sum = number_in(state, size);
  return 0;
}

// Gets the same commands in the same order on every replica.
static int execute(void* sum, const keel_command* command, keel_buffer* reply) {
  *(uint64_t*)sum += number_in(command->data, command->size);
  return save(sum, reply);
}

static int query(void* sum, uint64_t /*index*/, int64_t /*time_ms*/, keel_buffer* answer) { return save(sum, answer); }

int main(int argc, char** argv) {
  if (argc != 3) return fputs("usage: counter ID DIRECTORY\n", stderr), 2;
  uint64_t sum = 0;
  const keel_machine machine = {
      .struct_size = sizeof machine, .user = &sum, .execute = execute, .save = save, .load = load};
  const keel_member all[] = {{1, "127.0.0.1:7101"}, {2, "127.0.0.1:7102"}, {3, "127.0.0.1:7103"}};
  const keel_replica_options options = {.struct_size = sizeof options,
                                        .cluster = "counter",
                                        .id = strtoull(argv[1], nullptr, 10),
                                        .members = all,
                                        .member_count = 3,
                                        .directory = argv[2]};
  keel_replica* replica;
  keel_error* error = keel_replica_open(&options, &machine, &replica);
  if (error) {
    fprintf(stderr, "%s\n", error->message);
    keel_error_free(error);
    return 1;
  }
  for (char word[64]; scanf("%63s", word) == 1;) {
    keel_result* result;
    error = strcmp(word, "sum") == 0 ? keel_replica_read(replica, query, &sum, nullptr, &result)
                                     : keel_replica_submit(replica, word, strlen(word), nullptr, &result);
    puts(error ? error->message : result->data);
    fflush(stdout);
    keel_error_free(error);
    keel_result_free(result);
  }
  keel_replica_free(replica);
  return 0;
}
