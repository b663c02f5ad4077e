#include "server/net/import/batch.h"

#include "resp/parser.h"
#include "server/net/import/node_door.h"

namespace redraft::net {

void Batch::add(std::string_view request) {
  bytes_ += request;
  ends_.push_back(bytes_.size());
}

void Batch::clear() {
  bytes_.clear();
  ends_.clear();
}

std::string Batch::encode(std::string_view from, std::string_view to) const {
  std::string all = encode_request({"MULTI"});
  all += encode_request({"CLUSTER", "REPLICATED", from, to, std::to_string(db_)});
  all += bytes_;
  all += encode_request({"EXEC"});
  return all;
}

// Its name and first argument.
std::string Batch::describe(std::size_t i) const {
  const std::size_t begin = i == 0 ? 0 : ends_[i - 1];
  auto parser = resp::RequestParser::without_limits();
  if (parser.parse(std::string_view(bytes_).substr(begin, ends_[i] - begin)) != resp::RequestParser::Outcome::kRequest)
    return "?";
  auto words = parser.arguments();
  if (words.size() > 2 && words[0] == "CLUSTER") words = words.subspan(2);  // a key of a dump
  return std::string(words[0]) + (words.size() > 1 ? " " + std::string(words[1].substr(0, 100)) : std::string());
}

void Batch::leave_out(std::size_t i) {
  const std::size_t begin = i == 0 ? 0 : ends_[i - 1];
  const std::size_t size = ends_[i] - begin;
  bytes_.erase(begin, size);
  ends_.erase(ends_.begin() + static_cast<std::ptrdiff_t>(i));
  for (std::size_t later = i; later < ends_.size(); ++later) ends_[later] -= size;
}

// The replies to MULTI, to what it queued, and to EXEC.
Batch::Outcome Batch::judge(const std::vector<resp::Reply>& replies, std::vector<std::string>& told) {
  using Type = resp::Reply::Type;
  const resp::Reply& all = replies.back();
  if (all.type == Type::kArray && all.elements.size() == ends_.size() + 1) {
    for (std::size_t i = 0; i < ends_.size(); ++i) {
      const resp::Reply& reply = all.elements[i + 1];
      if (reply.type == Type::kError) told.push_back(describe(i) + " fails here: " + reply.text);
    }
    return Outcome::kDone;
  }
  bool less = false;
  for (std::size_t i = ends_.size(); i-- > 0;) {
    const resp::Reply& queued = replies[i + 2];
    if (queued.type != Type::kError || !queued.text.starts_with("ERR ")) continue;
    told.push_back(describe(i) + " is left out: " + queued.text);
    leave_out(i);
    less = true;
  }
  return less ? Outcome::kNotAsSuch : Outcome::kUnclear;
}

}  // namespace redraft::net
