#include <xxhash.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "server/store/body_hash.h"
#include "server/store/stream.h"

// Streams in snapshots, as digests and copies, and how their memory goes.

namespace redraft::store {

RecordBody Stream::node_part(const StreamNode& node) {
  RecordBody body;
  body.push_back(kNode);
  put_number(body, node.first().ms);
  put_number(body, node.first().seq);
  node.encode(body);
  return body;
}

std::string Stream::header() const {
  std::uint64_t consumers = 0;
  std::uint64_t pending = 0;
  for (const auto& [name, group] : groups_) {
    consumers += group->consumers().size();
    pending += group->pending().size();
  }
  std::string body;
  for (const std::uint64_t number :
       {last_id_.ms, last_id_.seq, max_deleted_id_.ms, max_deleted_id_.seq, entries_added_, next_group_,
        std::uint64_t{nodes_.size()}, std::uint64_t{groups_.size()}, consumers, pending}) {
    put_number(body, number);
  }
  const bool extended = has_redis8_state() || producers_.totals.added != 0 || producers_.totals.duplicates != 0;
  if (identity_ != 0 || extended) put_number(body, identity_);
  if (!extended) return body;
  for (const std::uint64_t number :
       {producers_.limits.duration_s, producers_.limits.messages, std::uint64_t{producers_.size()}, released(),
        producers_.totals.added, producers_.totals.duplicates}) {
    put_number(body, number);
  }
  return body;
}

bool Stream::has_redis8_state(std::string_view header) {
  constexpr int kNumbersUpToIdentity = 11;
  std::uint64_t number = 0;
  for (int i = 0; i < kNumbersUpToIdentity; ++i) {
    if (!take_number(header, number)) return false;
  }
  const StreamProducers::Limits defaults;
  for (const std::uint64_t usual : {defaults.duration_s, defaults.messages, std::uint64_t{0}, std::uint64_t{0}}) {
    if (!take_number(header, number)) return false;
    if (number != usual) return true;
  }
  return false;
}

void Stream::encode(std::string& to) const {
  put_bytes(to, header());
  for (const auto& [first, node] : nodes_) put_bytes(to, node_part(node));
  for (const auto& [name, group] : groups_) group->encode(to);
  producers_.encode(to);
}

Status Stream::decode(std::string_view from) {
  std::string_view part;
  if (!take_bytes(from, part)) return malformed("stream");
  if (Status header = restore_header(part); !header) return header;
  while (!from.empty()) {
    if (!take_bytes(from, part)) return malformed("stream");
    if (Status restored = restore_part(part); !restored) return restored;
  }
  return restore_end();
}

void Stream::begin_walk(std::string& to) {
  to += header();
  walk_ = std::make_unique<Walk>();
  for (const auto& [name, group] : groups_) group->begin_walk();
  producers_.begin_walk();
}

// Nodes are only added behind the place reached, and with the walk's own epoch.
bool Stream::walk(std::string& to, std::size_t bytes_max) {
  if (walk_ == nullptr) return true;
  const std::size_t begin = to.size();
  const auto room = [&] { return to.size() - begin < bytes_max ? bytes_max - (to.size() - begin) : 0; };
  for (; !walk_->trimmed.empty(); walk_->trimmed.pop_front()) {
    if (room() == 0) return false;
    put_part(shared_, id(), node_part(walk_->trimmed.front().mapped()));
  }
  for (auto at = nodes_.lower_bound(walk_->next_node); at != nodes_.end(); ++at) {
    if (at->second.epoch >= shared_.epoch) continue;
    walk_->next_node = at->first;
    if (room() == 0) return false;
    put_part(shared_, id(), node_part(at->second));
    at->second.epoch = shared_.epoch;
  }
  walk_->next_node = kStreamIdMax;
  for (auto at = groups_.lower_bound(walk_->next_group); at != groups_.end(); ++at) {
    walk_->next_group = at->first;
    if (room() == 0 || !at->second->walk(to, room())) return false;
  }
  for (; !walk_->destroyed.empty(); walk_->destroyed.pop_front()) {
    if (room() == 0 || !walk_->destroyed.front()->walk(to, room())) return false;
  }
  if (!producers_.walk(to, room())) return false;
  walk_.reset();
  return true;
}

Status Stream::restore_header(std::string_view from) {
  restoring_ = std::make_unique<Restoring>();
  for (std::uint64_t* number :
       {&last_id_.ms, &last_id_.seq, &max_deleted_id_.ms, &max_deleted_id_.seq, &entries_added_, &next_group_,
        &restoring_->nodes, &restoring_->groups, &restoring_->consumers, &restoring_->pending}) {
    if (!take_number(from, *number)) return malformed("stream header");
  }
  if (!from.empty() && !take_number(from, identity_)) return malformed("stream header");
  if (from.empty()) return Done{};
  StreamProducers::Limits& limits = producers_.limits;
  for (std::uint64_t* number : {&limits.duration_s, &limits.messages, &restoring_->messages, &restoring_->released,
                                &producers_.totals.added, &producers_.totals.duplicates}) {
    if (!take_number(from, *number)) return malformed("stream header");
  }
  return from.empty() && limits.valid() ? Status(Done{}) : Status(malformed("stream header"));
}

Status Stream::restore_part(std::string_view from) {
  if (from.empty()) return malformed("part of a stream");
  const char kind = from.front();
  from.remove_prefix(1);
  if (kind == StreamProducers::kMessage) return producers_.restore(from);
  if (kind == kNode) {
    StreamId first;
    if (!take_number(from, first.ms) || !take_number(from, first.seq)) return malformed("stream node");
    const auto [node, is_new] = nodes_.try_emplace(first, first);
    if (!is_new) return malformed("stream: duplicate node");
    node->second.epoch = shared_.epoch;
    if (Status decoded = node->second.decode(from); !decoded) return decoded;
    length_ += node->second.count();
    add_node_bytes(static_cast<std::int64_t>(node->second.memory()));
    return Done{};
  }
  std::uint64_t number = 0;
  if (!take_number(from, number)) return malformed("part of a consumer group");
  std::unique_ptr<ConsumerGroup>& group = restoring_->by_number[number];
  if (group == nullptr) group = std::make_unique<ConsumerGroup>(*this, number);
  return group->restore(kind, from);
}

namespace {

// A node's last ID may be that of a deleted entry, and XSETID can move the stream's last ID below it.
bool has_entry_above(const StreamNode& node, StreamId limit) {
  if (node.last() <= limit) return false;
  std::vector<StreamNode::Place> places;
  node.places(places);
  return !places.empty() && places.back().id > limit;
}

}  // namespace

Status Stream::restore_end() {
  if (restoring_ == nullptr || nodes_.size() != restoring_->nodes) return malformed("stream: nodes are missing");
  for (auto at = nodes_.begin(); at != nodes_.end(); ++at) {
    const StreamId limit = std::next(at) == nodes_.end() ? last_id_ : std::min(last_id_, std::next(at)->first);
    if (at->second.last() < at->first || has_entry_above(at->second, limit)) {
      return malformed("stream: nodes are out of order");
    }
  }
  std::uint64_t consumers = 0;
  std::uint64_t pending = 0;
  for (auto& [number, group] : restoring_->by_number) {
    if (!group->restore_end()) return malformed("consumer group");
    consumers += group->consumers().size();
    pending += group->pending().size();
    std::string name = group->name();
    if (!groups_.emplace(std::move(name), std::move(group)).second) return malformed("stream: duplicate group name");
  }
  if (groups_.size() != restoring_->groups || consumers != restoring_->consumers || pending != restoring_->pending ||
      released() != restoring_->released) {
    return malformed("stream: parts of its groups are missing");
  }
  if (producers_.size() != restoring_->messages || !producers_.restore_end()) return malformed("stream producers");
  restoring_.reset();
  find_first();
  return Done{};
}

namespace {

std::uint64_t digest_of_entry(Stream::Cursor& at, std::uint64_t before, RecordBody& scratch) {
  scratch.clear();
  put_number(scratch, at.id().ms);
  put_number(scratch, at.id().seq);
  for (const std::string_view field : at.fields()) put_bytes(scratch, field);
  return hash64(scratch, before);
}

}  // namespace

std::uint64_t Stream::digest_of_header() const {
  std::string body;
  for (const std::uint64_t number :
       {last_id_.ms, last_id_.seq, max_deleted_id_.ms, max_deleted_id_.seq, entries_added_}) {
    put_number(body, number);
  }
  return XXH3_64bits(body.data(), body.size());
}

std::uint64_t Stream::digest(Breather& breather) const {
  Steps steps(breather);
  RecordBody scratch;
  std::uint64_t digest = digest_of_header();
  for (Cursor at(*this, {}, kStreamIdMax); at.next();) {
    steps.step();
    digest = digest_of_entry(at, digest, scratch);
  }
  for (const auto& [name, group] : groups_) digest = digest * 31 + group->digest(steps);
  return producers_.digest(digest, steps);
}

// The groups and the producers are with the last entries.
std::uint64_t Stream::digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const {
  Steps steps(breather);
  RecordBody scratch;
  std::uint64_t digest = digest_of_header();
  const bool last = first + count == length_;
  auto node = nodes_.begin();
  for (; node != nodes_.end() && node->second.count() <= first; ++node) {
    steps.step();
    first -= node->second.count();
  }
  Cursor at(*this, node == nodes_.end() ? kStreamIdMax : node->first, kStreamIdMax);
  for (; first > 0 && at.next(); --first) steps.step();
  for (; count > 0 && at.next(); --count) {
    steps.step();
    digest = digest_of_entry(at, digest, scratch);
  }
  if (!last) return digest;
  for (const auto& [name, group] : groups_) digest = digest * 31 + group->digest(steps);
  return producers_.digest(digest, steps);
}

std::unique_ptr<Object> Stream::copy(Breather& breather) const {
  auto made = std::make_unique<Stream>(shared_);
  Steps steps(breather);
  for (const auto& [first, node] : nodes_) {
    steps.step();
    StreamNode& other = made->nodes_.emplace_hint(made->nodes_.end(), first, node)->second;
    other.epoch = shared_.epoch;
    made->add_node_bytes(static_cast<std::int64_t>(other.memory()));
  }
  made->length_ = length_;
  made->last_id_ = last_id_;
  made->first_ = first_;
  made->max_deleted_id_ = max_deleted_id_;
  made->entries_added_ = entries_added_;
  made->next_group_ = next_group_;
  for (const auto& [name, group] : groups_) made->groups_.emplace(name, group->copy(*made, steps));
  producers_.copy_to(made->producers_, steps);
  return made;
}

bool Stream::free_some(std::size_t& elements) {
  for (; elements > 0 && !nodes_.empty(); --elements) take_node(nodes_.begin());
  while (elements > 0 && !groups_.empty()) {
    if (!groups_.begin()->second->free_some(elements)) return false;
    groups_.erase(groups_.begin());
    if (elements > 0) --elements;
  }
  return producers_.free_some(elements) && nodes_.empty() && groups_.empty();
}

}  // namespace redraft::store
