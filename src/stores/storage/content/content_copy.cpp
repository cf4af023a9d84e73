// Getting the contents that a snapshot needs. Only the state machine knows which ones its state refers to, so the
// receiver takes all that another member keeps, except those that were released at or before the snapshot.
//
// The receiver reads that member's list page by page, as data with a special name:
//
//   name    "list:", and after the first page the last id so far
//   offset  the index of the snapshot
//   answer  the next ids in rising order, each as u64 high and u64 low; a page that is not full is the last
//
// A member without a gate, or with release 0.6, answers `not_found`, which counts as an empty list.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/raft/bytes.hpp"
#include "stores/storage/content/content_arrival.hpp"

namespace keel {
namespace {

constexpr std::string_view content_list_name = "list:";
constexpr std::size_t content_list_page_bytes = 4096;  // 256 ids, which even a slow network carries in time

}  // namespace

// Lives as long as a call that it has made is in progress.
class ContentStore::Copy : public std::enable_shared_from_this<Copy> {
 public:
  Copy(ContentStore& store, Index snapshot, NodeId member, Completion<void> done)
      : store_(store), alive_(store.alive_), snapshot_(snapshot), member_(member), done_(std::move(done)) {}

  // Takes the next steps. A call that completes at once enters this function again.
  void resume() {
    if (alive_.expired()) result_ = std::unexpected(not_running());
    while (result_ && !listed_.empty() && calls_ < Arrival::most_at_once) {
      const ContentId id = listed_.front();
      listed_.pop_front();
      store_.has(id) ? keep(id) : fetch(id);
    }
    if (calls_ > 0 || !done_) return;
    if (result_ && !has_last_page_) return ask_for_page();
    std::exchange(done_, nullptr)(std::move(result_));
  }

 private:
  // The completion of a call.
  template <class T, class Handler>
  Completion<T> then(Handler handle) {
    ++calls_;
    return [self = shared_from_this(), handle](const Result<T>& result) {
      --self->calls_;
      if (!self->alive_.expired()) handle(result);
      self->resume();
    };
  }

  void ask_for_page() {
    const std::string name = std::string(content_list_name) + (last_ ? to_string(*last_) : "");
    store_.host_->read_from(member_, name, snapshot_.value(), content_list_page_bytes,
                            then<DataPiece>([this](const Result<DataPiece>& page) {
                              page ? take_page(page->bytes.bytes()) : page_failed(page.error());
                            }));
  }

  void take_page(ByteView page) {
    timeouts_ = 0;
    has_last_page_ = page.size() < content_list_page_bytes;
    for (ByteReader in(page); in.left() > 0;) {
      const ContentId id{.high = in.take<std::uint64_t>(), .low = in.take<std::uint64_t>()};
      if (!in.ok() || (last_ && id <= *last_)) {
        result_ = fail(ErrorCode::corrupt, fmt::format("node {} has sent a malformed list of files", member_.value()));
        return;
      }
      last_ = listed_.emplace_back(id);
    }
  }

  // A member that has never answered is probably down, and gets no second try.
  void page_failed(const Error& why) {
    if (why.code == ErrorCode::not_found) {
      has_last_page_ = true;
    } else if (why.code != ErrorCode::timed_out || !last_ || ++timeouts_ == Arrival::patience) {
      result_ = fail(why.code, fmt::format("cannot list the files of node {}: {}", member_.value(), why.message));
    }
  }

  // This node may have released the content at an earlier entry, and will not see the entry that refers to it again.
  void keep(ContentId id) {
    const auto found = store_.contents_.find(id);
    if (found == store_.contents_.end()) return;
    Content& content = found->second;
    content.used = std::max(content.used, snapshot_);
    if (content.released <= snapshot_) content.released = Index();
  }

  void fetch(ContentId id) {
    store_.fetch_listed(id, member_, then<void>([this, id](const Result<void>& fetched) {
                          if (fetched) return keep(id);
                          if (fetched.error().code == ErrorCode::not_found) return confirm_gone(id);
                          result_ = fetched;
                        }));
  }

  // A fetch ends with `not_found` also if the member is silent. Only its own answer shows that it has deleted or lost
  // the content since it listed it.
  void confirm_gone(ContentId id) {
    store_.host_->read_from(
        member_, to_string(id), 0, 1, then<DataPiece>([this, id](const Result<DataPiece>& piece) {
          if (!piece && piece.error().code == ErrorCode::not_found) return;
          const std::size_t most = store_.options_.max_content_bytes;
          if (piece && piece->size > most) {
            result_ = fail(ErrorCode::too_large, fmt::format("content {} has {} bytes; max_content_bytes is {}",
                                                             to_string(id), piece->size, most));
          } else {
            result_ = fail(ErrorCode::timed_out,
                           fmt::format("content {} did not arrive from node {}", to_string(id), member_.value()));
          }
        }));
  }

  ContentStore& store_;
  std::weak_ptr<const bool> alive_;  // `store_` may be used only until this expires
  Index snapshot_;
  NodeId member_;
  Completion<void> done_;
  Result<void> result_;
  std::deque<ContentId> listed_;   // the rest of the present page
  std::optional<ContentId> last_;  // the last id that the member has listed
  bool has_last_page_ = false;
  std::size_t calls_ = 0;  // in progress
  int timeouts_ = 0;       // for the present page
};

void ContentStore::fetch_for_snapshot(Index snapshot, NodeId member, Completion<void> done) {
  std::make_shared<Copy>(*this, snapshot, member, std::move(done))->resume();
}

// Empty if `name` is not that of a page.
std::optional<DataPiece> ContentStore::list_page(std::string_view name, Index snapshot) const {
  if (!name.starts_with(content_list_name)) return std::nullopt;
  name.remove_prefix(content_list_name.size());
  const auto last = ContentId::parse(name);
  if (!last && !name.empty()) return std::nullopt;
  std::vector<std::byte> page;
  ByteWriter out(page);
  auto next = last ? contents_.upper_bound(*last) : contents_.begin();
  for (; next != contents_.end() && page.size() < content_list_page_bytes; ++next) {
    const auto& [id, content] = *next;
    if (content.released != Index() && content.released <= snapshot) continue;
    out.put(id.high);
    out.put(id.low);
  }
  return DataPiece{.size = page.size(), .bytes = Payload::copy_of(page)};
}

}  // namespace keel
