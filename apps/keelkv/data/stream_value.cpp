#include "keelkv/data/stream_value.hpp"

#include <initializer_list>
#include <utility>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

namespace {

std::uint64_t hash_of_numbers(std::initializer_list<std::uint64_t> numbers) {
  std::uint64_t hash = 0;
  for (const std::uint64_t number : numbers)
    hash = mix(hash + number);
  return hash;
}

std::uint64_t hash_of_entry(StreamId id, std::string_view fields) {
  return hash_bytes(fields, hash_of_numbers({id.time, id.sequence}));
}

std::uint64_t hash_of_group(const StreamGroup& group) {
  const auto& [id, entries_read] = group.progress;
  return hash_of_numbers({group.name_hash, id.time, id.sequence, entries_read});
}

std::uint64_t hash_of_consumer(const StreamConsumer& consumer) {
  const auto& [seen, active] = consumer.times;
  return hash_of_numbers({consumer.name_hash, static_cast<std::uint64_t>(seen), static_cast<std::uint64_t>(active)});
}

std::uint64_t hash_of_pending(const StreamConsumer& owner, StreamId id, const StreamDelivery& delivery) {
  return hash_of_numbers(
      {owner.name_hash, id.time, id.sequence, static_cast<std::uint64_t>(delivery.time), delivery.count});
}

}  // namespace

// Reserves the exact size, because spare capacity is not counted.
std::string pack_fields(std::span<const std::string_view> fields) {
  const auto size_of_number = [](std::size_t number) {
    std::size_t size = 1;
    for (; number >= 0x80; number >>= 7)
      ++size;
    return size;
  };
  std::size_t size = size_of_number(fields.size());
  for (const std::string_view field : fields)
    size += size_of_number(field.size()) + field.size();
  std::string packed;
  packed.reserve(size);
  append_number(packed, fields.size());
  for (const std::string_view field : fields)
    append_text(packed, field);
  return packed;
}

StreamId StreamValue::front_id() const { return length() == 0 ? StreamId() : entries_->begin()->first; }

StreamId StreamValue::back_id() const { return length() == 0 ? StreamId() : entries_->rbegin()->first; }

std::size_t StreamValue::count_after(StreamId id) const {
  const auto next = id.next();
  return next ? length() - count_before(*next) : 0;
}

std::uint64_t StreamValue::hash() const {
  const auto& [last, deleted, added] = history_;
  return hash_of_numbers({hash_, last.time, last.sequence, deleted.time, deleted.sequence, added});
}

std::unique_ptr<StreamValue> StreamValue::copy() const {
  auto copy = std::make_unique<StreamValue>();
  copy->set_history(history_);
  for (const auto& [id, fields] : *entries_)
    copy->add_entry(id, fields);
  for (const auto& [group_name, group] : *groups_) {
    copy->set_group(group_name, group.progress);
    for (const auto& [consumer_name, consumer] : *group.consumers) {
      copy->set_consumer(group_name, consumer_name, consumer.times);
      for (const auto& [id, delivery] : *consumer.pending)
        copy->set_pending(group_name, consumer_name, id, delivery);
    }
  }
  return copy;
}

void StreamValue::set_history(const StreamHistory& history) {
  if (journal() != nullptr) journal()->add([this, old = history_] { set_history(old); });
  history_ = history;
}

void StreamValue::add_entry(StreamId id, std::string fields) {
  if (journal() != nullptr) journal()->add([this, id] { remove_entry(id); });
  hash_ += hash_of_entry(id, fields);
  memory_ += entry_overhead + fields.size();
  ++parts_;
  entries_.add(id) = std::move(fields);
}

bool StreamValue::remove_entry(StreamId id) {
  const std::string* const fields = entries_.find(id);
  if (fields == nullptr) return false;
  if (journal() != nullptr) journal()->add([this, id, old = *fields]() mutable { add_entry(id, std::move(old)); });
  hash_ -= hash_of_entry(id, *fields);
  memory_ -= entry_overhead + fields->size();
  --parts_;
  entries_.erase(id);
  return true;
}

void StreamValue::set_group(std::string_view group, const GroupProgress& progress) {
  const bool is_new = groups_.find(group) == nullptr;
  StreamGroup& changed = is_new ? groups_.add(std::string(group)) : groups_.change(group).second;
  if (journal() != nullptr) {
    journal()->add([this, is_new, name = journal()->shared(group), old = changed.progress] {
      is_new ? remove_group(name) : set_group(name, old);
    });
  }
  if (is_new) {
    changed.name_hash = hash_bytes(group);
    memory_ += group_overhead + group.size();
    ++parts_;
  } else {
    hash_ -= hash_of_group(changed);
  }
  changed.progress = progress;
  hash_ += hash_of_group(changed);
}

void StreamValue::remove_group(std::string_view group) {
  const StreamGroup& removed = *groups_.find(group);
  if (journal() != nullptr) {
    while (!removed.consumers->empty())
      remove_consumer(group, removed.consumers->begin()->first);
    journal()->add([this, name = journal()->shared(group), old = removed.progress] { set_group(name, old); });
  }
  for (const auto& consumer : *removed.consumers)
    subtract_consumer(consumer);
  hash_ -= hash_of_group(removed);
  memory_ -= group_overhead + group.size();
  --parts_;
  groups_.erase(group);
}

void StreamValue::set_consumer(std::string_view group, std::string_view consumer, const ConsumerTimes& times) {
  StreamGroup& parent = groups_.change(group).second;
  StreamGroup::Consumers& consumers = parent.consumers;
  const bool is_new = consumers.find(consumer) == nullptr;
  StreamConsumer& changed = is_new ? consumers.add(std::string(consumer)) : consumers.change(consumer).second;
  if (journal() != nullptr) {
    journal()->add([this, is_new, in = journal()->shared(group), name = journal()->shared(consumer),
                    old = changed.times] { is_new ? remove_consumer(in, name) : set_consumer(in, name, old); });
  }
  if (is_new) {
    changed.name_hash = hash_bytes(consumer, parent.name_hash);
    consumer_memory_ += consumer_overhead + consumer.size();
    ++parts_;
  } else {
    hash_ -= hash_of_consumer(changed);
  }
  changed.times = times;
  hash_ += hash_of_consumer(changed);
}

void StreamValue::remove_consumer(std::string_view group, std::string_view consumer) {
  StreamGroup& parent = groups_.change(group).second;
  const auto& removed = *parent.consumers->find(consumer);
  if (journal() != nullptr) {
    while (!removed.second.pending->empty())
      remove_pending(group, removed.second.pending->begin()->first);
    journal()->add([this, in = journal()->shared(group), name = journal()->shared(consumer),
                    old = removed.second.times] { set_consumer(in, name, old); });
  }
  for (const auto& pending : *removed.second.pending)
    parent.owners.erase(pending.first);
  subtract_consumer(removed);
  parent.consumers.erase(consumer);
}

// Subtracts a consumer and its pending entries from the totals.
void StreamValue::subtract_consumer(const StreamGroup::Consumers::Element& consumer) {
  const auto& [name, removed] = consumer;
  for (const auto& [id, delivery] : *removed.pending)
    hash_ -= hash_of_pending(removed, id, delivery);
  hash_ -= hash_of_consumer(removed);
  consumer_memory_ -= consumer_overhead + name.size() + removed.pending->size() * pending_overhead;
  parts_ -= 1 + removed.pending->size();
}

void StreamValue::set_pending(std::string_view group, std::string_view consumer, StreamId id,
                              const StreamDelivery& delivery) {
  remove_pending(group, id);
  StreamGroup& parent = groups_.change(group).second;
  auto& owner = parent.consumers.change(consumer);
  if (journal() != nullptr) journal()->add([this, in = journal()->shared(group), id] { remove_pending(in, id); });
  owner.second.pending.add(id) = delivery;
  parent.owners.emplace(id, &owner);
  hash_ += hash_of_pending(owner.second, id, delivery);
  consumer_memory_ += pending_overhead;
  ++parts_;
}

bool StreamValue::remove_pending(std::string_view group, StreamId id) {
  StreamGroup& parent = groups_.change(group).second;
  const auto found = parent.owners.find(id);
  if (found == parent.owners.end()) return false;
  StreamConsumer& owner = parent.consumers.change(found->second->first).second;
  if (journal() != nullptr) {
    journal()->add([this, in = journal()->shared(group), name = journal()->shared(found->second->first), id,
                    old = *owner.pending.find(id)] { set_pending(in, name, id, old); });
  }
  hash_ -= hash_of_pending(owner, id, *owner.pending.find(id));
  consumer_memory_ -= pending_overhead;
  --parts_;
  owner.pending.erase(id);
  parent.owners.erase(found);
  return true;
}

}  // namespace keelkv
