#include "server/redis_link/batch.h"

#include <fmt/core.h>
#include <utility>

#include "base/check.h"
#include "resp/parser.h"
#include "resp/request.h"

namespace redraft::redis_link {

using resp::encode_request;

namespace {

constexpr std::string_view kLeftOutWord = "LEFT-OUT";
constexpr std::size_t kKeyShownMax = 100;

// Returns a log message with the command's name, its first argument and the error.
std::string describe_failure(std::string_view request, std::string_view verb, const std::string& error) {
  auto parser = resp::RequestParser::without_limits();
  ensure(parser.parse(request) == resp::RequestParser::Outcome::kRequest, "a batch holds whole requests");
  auto words = parser.arguments();
  if (words.size() > 3 && words[0] == "CLUSTER" && words[1] == "REPLICATED") {
    if (words[2] == kLeftOutWord) return std::string(words[3]);
    return fmt::format("key '{}' of the RDB file {}: {}", words[3].substr(0, kKeyShownMax), verb, error);
  }
  const std::string key = words.size() > 1 ? " " + std::string(words[1].substr(0, kKeyShownMax)) : std::string();
  return fmt::format("the replicated command '{}{}' {}: {}", words[0], key, verb, error);
}

}  // namespace

std::string Batch::left_out(std::string_view reason) {
  return encode_request({"CLUSTER", "REPLICATED", kLeftOutWord, reason});
}

void Batch::begin(std::uint32_t db) {
  ensure(empty(), "the database of a batch is chosen before its first command");
  db_ = db;
}

void Batch::add(std::string request) {
  bytes_ += request.size();
  requests_.push_back(std::move(request));
}

void Batch::clear() {
  requests_.clear();
  bytes_ = 0;
}

std::string Batch::encode(std::string_view from, std::string_view to) const {
  std::string all = encode_request({"MULTI"});
  all += encode_request({"CLUSTER", "REPLICATED", from, to, std::to_string(db_)});
  for (const std::string& request : requests_) all += request;
  all += encode_request({"EXEC"});
  return all;
}

Batch::Outcome Batch::evaluate(const std::vector<resp::Reply>& replies, std::vector<std::string>& failures) {
  using Type = resp::Reply::Type;
  ensure(replies.size() == this->replies(), "MULTI, the position, each command and EXEC have one reply each");
  const resp::Reply& exec = replies.back();
  if (exec.type == Type::kArray && exec.elements.size() == requests_.size() + 1) {
    for (std::size_t i = 0; i < requests_.size(); ++i) {
      const resp::Reply& reply = exec.elements[i + 1];
      if (reply.type == Type::kError) failures.push_back(describe_failure(requests_[i], "failed", reply.text));
    }
    return Outcome::kCommitted;
  }
  // If the node refused CLUSTER REPLICATED, which sets the stream position, it is refusing all commands for now.
  if (replies[1].type == Type::kError) return Outcome::kUnknown;
  Outcome outcome = Outcome::kUnknown;
  for (std::size_t i = 0; i < requests_.size(); ++i) {
    const resp::Reply& queued = replies[i + 2];
    if (queued.type != Type::kError || !queued.text.starts_with("ERR ")) continue;
    requests_[i] = left_out(describe_failure(requests_[i], "was refused and is skipped", queued.text));
    outcome = Outcome::kRewritten;
  }
  return outcome;
}

}  // namespace redraft::redis_link
