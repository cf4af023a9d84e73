#include "keelkv/server/kv_metrics.hpp"

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

double number(std::uint64_t value) { return static_cast<double>(value); }

}  // namespace

void add_metrics(const KvServer& server, MetricsText& out) {
  const KvStore& store = server.machine().store();
  out.gauge("keelkv_keys", "Keys in the data.", number(store.keys().size()));
  out.gauge("keelkv_data_bytes", "Memory that the data takes.", number(store.memory()));
  out.gauge("keelkv_max_data_bytes", "Above this, writes are refused; 0: no limit.", number(server.max_memory()));

  const KvCounters& counters = server.counters();
  out.gauge("keelkv_clients", "Connected clients.", number(server.connections().size()));
  out.gauge("keelkv_client_bytes", "Memory that client connections take.", number(server.memory()));
  out.counter("keelkv_client_connections_total", "Clients that were accepted.", counters.connections);
  out.counter("keelkv_requests_total", "Requests of clients.", counters.requests);
  out.counter("keelkv_writes_total", "Writes that were acknowledged.", counters.acknowledged);

  const auto errors = [&](std::string_view reason, std::uint64_t count) {
    out.counter("keelkv_errors_total", "Requests and clients that failed or were refused.", count,
                {{"reason", reason}});
  };
  errors("not_appended", counters.not_appended);
  errors("unknown_outcome", counters.unknown);
  errors("out_of_memory", counters.refused_for_memory);
  errors("protocol", counters.protocol_errors);
  errors("wrong_password", counters.wrong_passwords);
  errors("no_permission", counters.denied_commands + counters.denied_keys);
  errors("connection_refused", counters.refused_connections);
  errors("closed_for_output", counters.closed_for_output);
  errors("closed_for_memory", counters.closed_for_memory);
  errors("closed_for_idleness", counters.closed_for_idleness);
}

}  // namespace keelkv
