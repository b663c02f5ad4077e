#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/routing/request_groups.h"

namespace redraft::proxy {

// The output for a client whose requests go to several shards. It applies CLIENT REPLY, and keeps push messages behind
// the replies that arrived before them.
class OrderedReplies {
 public:
  // `output` must outlive this object.
  OrderedReplies(std::string& output, ReplyMode mode) : bytes_(output), mode_(mode) {}

  // Writes a group's replies. Returns false if a suppressed reply was INDOUBT, which only a disconnect can report.
  [[nodiscard]] bool write(RequestGroup& group);
  // Returns true if `write_part` may be used for the oldest group.
  [[nodiscard]] bool shows_all() const { return mode_ == ReplyMode::kOn; }
  // Writes the group's replies so far, and a part of its last one. Push messages wait until that has ended.
  void write_part(RequestGroup& group, std::string part);
  [[nodiscard]] bool is_inside_reply() const { return is_inside_reply_; }
  void hold_push(std::string_view message) { append_to(pushes_, message); }
  [[nodiscard]] bool has_pushes() const { return !pushes_.empty(); }
  void release_pushes();
  [[nodiscard]] std::string take_pushes() { return std::exchange(pushes_, {}); }

  [[nodiscard]] std::size_t held_push_bytes() const { return pushes_.size(); }

 private:
  std::string& bytes_;
  std::string pushes_;
  ReplyMode mode_;
  bool is_inside_reply_ = false;
};

}  // namespace redraft::proxy
