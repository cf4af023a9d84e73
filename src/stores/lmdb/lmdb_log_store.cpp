#include "keel/lmdb/lmdb_log_store.hpp"

#include "stores/lmdb/database.hpp"
#include "stores/storage/database/rounds.hpp"

namespace keel {

LmdbLogStore::LmdbLogStore(LmdbOptions options, Executor& executor, const LogIdentity& owner)
    : DatabaseLog(std::make_shared<LogRounds>(std::make_shared<LmdbDatabase>(std::move(options)), executor), owner) {}

}  // namespace keel
