// Typed commands with Protobuf in place of cereal, in a cluster of one member: tally DIRECTORY
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <iostream>
#include <keel/replica/lite.hpp>
#include <keel/typed/caller.hpp>
#include <stdexcept>
#include <utility>

namespace {

// Messages that come with Protobuf stand in for those of your own .proto file.
using Add = google::protobuf::StringValue;
using Total = google::protobuf::DoubleValue;
using Totals = google::protobuf::Struct;

struct ProtobufCodec {
  // When a message gains a field, add an overload that returns the new version if the field is set. An old replica
  // would ignore the field, and then differ from the others.
  static std::uint32_t version_needed_for(const google::protobuf::MessageLite& /*value*/) { return 1; }

  static void encode(const google::protobuf::MessageLite& value, std::uint32_t /*version*/, std::string& bytes) {
    google::protobuf::io::StringOutputStream appender(&bytes);
    google::protobuf::io::CodedOutputStream stream(&appender);
    stream.SetSerializationDeterministic(true);  // sorts maps
    if (!value.SerializeToCodedStream(&stream)) throw std::length_error("the message is too large");
  }

  static bool decode(std::string_view bytes, std::uint32_t /*version*/, google::protobuf::MessageLite& value) {
    return std::in_range<int>(bytes.size()) && value.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  }
};

class Tally {
 public:
  Total execute(const Add& add) {
    google::protobuf::Value& count = (*totals_.mutable_fields())[add.value()];
    count.set_number_value(count.number_value() + 1);
    Total total;
    total.set_value(count.number_value());
    return total;
  }

  // The codec also makes the snapshots. These two let it reach the message.
  operator google::protobuf::MessageLite&() { return totals_; }
  operator const google::protobuf::MessageLite&() const { return totals_; }

 private:
  Totals totals_;
};

using TallyApi = keel::TypedApi<ProtobufCodec, 1, keel::TypedCommand<"add", Add, Total>>;

int report(const keel::Error& error) {
  std::cerr << error.message << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return report({keel::ErrorCode::invalid, "usage: tally DIRECTORY"});
  keel::TypedMachine<TallyApi, Tally> machine;
  auto replica = keel::Replica::open(
      {.cluster = "tally", .id = 1, .members = {{1, "127.0.0.1:7462"}}, .directory = argv[1]}, machine);
  if (!replica) return report(replica.error());

  Add add;
  add.set_value("visits");
  const keel::Result<Total> total = keel::typed(*replica, machine).submit(add).get();
  if (!total) return report(total.error());
  std::cout << "visits: " << total->value() << '\n';
}
