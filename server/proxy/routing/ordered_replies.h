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
  OrderedReplies(std::string unsent, ReplyMode mode) : bytes_(std::move(unsent)), mode_(mode) {}

  // Writes a group's replies. Returns false if a suppressed reply was INDOUBT, which only a disconnect can report.
  [[nodiscard]] bool write(const RequestGroup& group);
  void hold_push(std::string_view message) { pushes_.append(message); }
  [[nodiscard]] bool has_pushes() const { return !pushes_.empty(); }
  void release_pushes();

  [[nodiscard]] std::string& bytes() { return bytes_; }
  [[nodiscard]] std::size_t held_push_bytes() const { return pushes_.size(); }
  [[nodiscard]] std::size_t size() const { return bytes_.size() + pushes_.size(); }

 private:
  std::string bytes_;
  std::string pushes_;
  ReplyMode mode_;
};

}  // namespace redraft::proxy
