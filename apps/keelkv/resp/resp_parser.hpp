#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace keelkv {

// Received bytes that are not processed yet, in contiguous memory. Grows with the received data, and frees memory when
// empty.
class InputBuffer {
 public:
  static constexpr std::size_t usual_size = 16u << 10;

  [[nodiscard]] std::string_view readable() const { return {bytes_.get() + begin_, end_ - begin_}; }
  void consume(std::size_t size) {
    begin_ += size;
    if (begin_ == end_) begin_ = end_ = 0;
  }

  // Prepares for the next read. Invalidates views of the readable bytes.
  void make_room() {
    if (begin_ == end_ && capacity_ > usual_size) reset();
    if (capacity_ - end_ < capacity_ / 4 && is_worth_sliding()) slide();
    if (end_ == capacity_) grow();
  }
  // Whether `make_room` would enlarge a buffer that has readable bytes.
  [[nodiscard]] bool is_full() const { return end_ == capacity_ && end_ > begin_ && !is_worth_sliding(); }
  // Free space for the next read, never empty. Calls `make_room`.
  [[nodiscard]] std::span<char> writable() {
    make_room();
    return {bytes_.get() + end_, capacity_ - end_};
  }
  void commit(std::size_t size) { end_ += size; }

  [[nodiscard]] std::size_t capacity() const { return capacity_; }

 private:
  // Moving a large backlog after each of its requests would take quadratic time.
  [[nodiscard]] bool is_worth_sliding() const {
    return begin_ > 0 && (end_ - begin_ <= usual_size || begin_ >= capacity_ / 4);
  }
  void reset() {
    bytes_.reset();
    capacity_ = begin_ = end_ = 0;
  }
  void slide() {
    std::memmove(bytes_.get(), bytes_.get() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  void grow() {
    const std::size_t capacity = std::max(usual_size, 2 * capacity_);
    auto bytes = std::make_unique_for_overwrite<char[]>(capacity);
    if (end_ > begin_) std::memcpy(bytes.get(), bytes_.get() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
    bytes_ = std::move(bytes);
    capacity_ = capacity;
  }

  std::unique_ptr<char[]> bytes_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

// Limits for one request. A request that exceeds one ends the connection with a protocol error.
struct RespLimits {
  std::size_t max_bulk_bytes = 64u << 20;
  std::size_t max_request_bytes = 128u << 20;  // as received, including the protocol's overhead
  std::size_t max_arguments = 1u << 20;
  std::size_t max_inline_bytes = 64u << 10;
};

// Parses one request at a time from a client's bytes: an array of bulk strings, or an inline command. Arguments are
// views into the caller's buffer, not copies. Parsing continues where it stopped, so a request that arrives in many
// pieces is read only once. Memory is allocated for what has arrived, never for what a count promises.
class RespParser {
 public:
  enum class Status : std::uint8_t { incomplete, complete, broken };

  explicit RespParser(const RespLimits& limits) : limits_(limits) {}

  // `input` begins with the first byte of the request and contains at least what it did in the last call. After
  // `complete`, `args` and `consumed` are valid as long as the buffer is, until `next`. After `broken`, the start of
  // the next request cannot be determined.
  Status parse(std::string_view input);
  // Empty if the request was an empty line or array, which gets no reply.
  [[nodiscard]] std::span<const std::string_view> args() const { return args_; }
  [[nodiscard]] std::size_t consumed() const { return position_; }
  // Why `parse` returned `broken`, in Redis's wording.
  [[nodiscard]] const std::string& error() const { return error_; }

  [[nodiscard]] std::size_t memory() const {
    return pieces_.capacity() * sizeof(Piece) + args_.capacity() * sizeof(std::string_view) + unquoted_.capacity();
  }

  // Before authentication a client may send only small requests, enough for AUTH and HELLO.
  void restrict(bool unauthenticated) { unauthenticated_ = unauthenticated; }

  // Discards the request; the next `parse` begins a new one.
  void next();

 private:
  struct Piece {
    std::size_t offset;
    std::size_t size;
  };
  enum class Number : std::uint8_t { incomplete, complete, invalid };

  Status parse_inline(std::string_view input);
  Status parse_array(std::string_view input);
  Number read_number(std::string_view input, std::int64_t& value, std::size_t& end) const;
  Number read_unusual_number(std::string_view rest, std::int64_t& value, std::size_t& end) const;
  Status finish_array(std::string_view input);
  Status broken(std::string error);
  bool split_line(std::string_view line);

  RespLimits limits_;
  Status status_ = Status::incomplete;
  bool unauthenticated_ = false;
  bool counted_ = false;       // the array's header has been read
  std::size_t expected_ = 0;   // arguments that the array's header announced
  std::size_t position_ = 0;   // bytes of the request that are parsed
  std::vector<Piece> pieces_;  // arguments read so far
  std::vector<std::string_view> args_;
  std::string unquoted_;  // storage for the arguments of an inline command
  std::string error_;
};

}  // namespace keelkv
