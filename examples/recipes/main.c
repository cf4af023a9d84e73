// A lock and a counter in a cluster of one member: recipes-c ADDRESS DIRECTORY
#include <inttypes.h>
#include <keel/recipes.h>
#include <stdio.h>
#include <stdlib.h>

static void check(keel_error* error) {
  if (error == nullptr) return;
  fprintf(stderr, "%s\n", error->message);
  exit(1);
}

int main(int argc, char** argv) {
  if (argc != 3) return fputs("usage: recipes-c ADDRESS DIRECTORY\n", stderr), 2;
  const keel_member self = {1, argv[1]};
  const keel_replica_options options = {.struct_size = sizeof options,
                                        .cluster = "tour",
                                        .id = 1,
                                        .members = &self,
                                        .member_count = 1,
                                        .directory = argv[2],
                                        .recipes = 1};
  keel_replica* replica = nullptr;
  check(keel_replica_open(&options, nullptr, &replica));

  keel_recipes* recipes = nullptr;
  keel_recipe_result* result = nullptr;
  check(keel_replica_recipes(replica, &recipes));
  check(keel_lock_acquire(recipes, "report", nullptr, 0, nullptr, &result));
  printf("writing the report with token %" PRIu64 "\n", result->token);
  keel_held_lock_free(result->lock);
  keel_recipe_result_free(result);

  check(keel_counter_add(recipes, "runs", 1, nullptr, &result));
  printf("this is run %" PRId64 "\n", result->count);
  keel_recipe_result_free(result);
  keel_recipes_free(recipes);
  keel_replica_free(replica);
  return 0;
}
