#include "server/tools/transfer/comparison.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/plain_text.h"
#include "resp/number.h"
#include "server/client/wait.h"
#include "server/tools/console.h"

namespace redraft::tools {
namespace {

using Replies = std::vector<resp::Reply>;

double keys_in(const http::Info& keyspace, const std::string& db) {
  const http::Info::Field* field = keyspace.find(db);
  return field == nullptr ? 0 : field->part_number("keys");
}

// Hashes and sets have no order, so the source chooses which of their elements are compared.
client::Request sampling_request(const std::string& key, std::string_view type) {
  if (type == "hash" || type == "set") return {type == "hash" ? "HSCAN" : "SSCAN", key, "0", "COUNT", "32"};
  return {"EXISTS", key};
}

// Returns reads whose replies are equal on both servers if the key is. `sample` is the reply to `sampling_request`.
std::vector<client::Request> reads_of(const std::string& key, std::string_view type, const resp::Reply& sample) {
  std::vector<client::Request> reads{{"TYPE", key}, {"PEXPIRETIME", key}};
  const auto add = [&](client::Request size, client::Request content) {
    reads.insert(reads.end(), {std::move(size), std::move(content)});
  };
  if (type == "string") add({"STRLEN", key}, {"GETRANGE", key, "0", "16383"});
  if (type == "list") add({"LLEN", key}, {"LRANGE", key, "0", "31"});
  if (type == "zset") add({"ZCARD", key}, {"ZRANGE", key, "0", "31", "WITHSCORES"});
  if (type == "stream") add({"XLEN", key}, {"XREVRANGE", key, "+", "-", "COUNT", "32"});
  if (type == "array") add({"ARCOUNT", key}, {"ARSCAN", key, "0", "18446744073709551614", "LIMIT", "32"});
  if (type == "MBbloom--") add({"BF.CARD", key}, {"BF.INFO", key, "CAPACITY"});
  // The text of a document's numbers differs between servers.
  if (type == "ReJSON-RL") add({"JSON.TYPE", key, "$"}, {"JSON.TYPE", key, "$.*"});
  if (sample.elements.size() != 2) return reads;
  const bool is_hash = type == "hash";
  reads.push_back({is_hash ? "HLEN" : "SCARD", key});
  const Replies& elements = sample.elements[1].elements;
  for (std::size_t i = 0; i < std::min<std::size_t>(elements.size(), 64); i += is_hash ? 2 : 1) {
    reads.push_back({is_hash ? "HGET" : "SISMEMBER", key, elements[i].text});
  }
  return reads;
}

// Versions of Redis write the same score with different digits, and those before 7.0 have no PEXPIRETIME.
bool agree(const client::Request& read, resp::Reply original, const resp::Reply& copy) {
  if (read.front() == "PEXPIRETIME" && client::failed_with(client::checked(original), ErrorCode::kUnknownCommand))
    return true;
  if (read.front() == "ZRANGE" && original.elements.size() == copy.elements.size()) {
    for (std::size_t i = 1; i < original.elements.size(); i += 2) {
      const bool is_same = resp::parse_double(original.elements[i].text) == resp::parse_double(copy.elements[i].text);
      if (is_same) original.elements[i] = copy.elements[i];
    }
  }
  return original == copy;
}

// A library is a map whose members differ between versions, but its code defines it.
std::set<std::string> library_codes(const resp::Reply& list) {
  std::set<std::string> codes;
  for (const resp::Reply& library : list.elements) {
    for (std::size_t i = 0; i + 1 < library.elements.size(); i += 2) {
      if (library.elements[i].text == "library_code") codes.insert(library.elements[i + 1].text);
    }
  }
  return codes;
}

}  // namespace

Status Comparison::run(std::uint64_t keys_max) {
  const Result<http::Info> keyspace = compare_counts();
  if (!keyspace) return keyspace.error();
  for (const http::Info::Field& db : keyspace->fields()) {
    total_keys_ += static_cast<std::uint64_t>(db.part_number("keys"));
    if (Status same = compare_database(db.name, keys_max); !same) return same;
  }
  return compare_functions();
}

// Keys expire meanwhile, so the copy's count must lie between an earlier and a later count of the source. Returns the
// source's keyspace.
Result<http::Info> Comparison::compare_counts() {
  const Result<http::Info> before = source_.info("keyspace");
  const Status caught_up = before ? catch_up_() : before.error();
  const Result<http::Info> copied = caught_up ? copy_.info("keyspace") : caught_up.error();
  Result<http::Info> after = copied ? source_.info("keyspace") : copied.error();
  if (!after) return after;
  for (const http::Info* keyspace : {&*before, &*copied}) {
    for (const http::Info::Field& db : keyspace->fields()) {
      const double keys = keys_in(*copied, db.name);
      if (keys <= keys_in(*before, db.name) && keys >= keys_in(*after, db.name)) continue;
      return refusal(fmt::format("{} has {:.0f} keys in the Redis, but {:.0f} in the cluster", db.name,
                                 keys_in(*after, db.name), keys));
    }
  }
  return after;
}

Status Comparison::compare_functions() {
  const client::Request list{"FUNCTION", "LIST", "WITHCODE"};
  const Result<resp::Reply> original = source_.call(list);
  if (client::failed_with(original, ErrorCode::kUnknownCommand)) return Done{};
  const Result<resp::Reply> copied = original ? copy_.call(list) : original.error();
  if (!copied) return copied.error();
  if (library_codes(*original) == library_codes(*copied)) return Done{};
  return refusal("The function libraries differ");
}

Status Comparison::compare_database(const std::string& db, std::uint64_t keys_max) {
  for (client::Client* client : {&source_, &copy_}) {
    if (const Result<resp::Reply> selected = client->call({"SELECT", db.substr(2)}); !selected) return selected.error();
  }
  const std::uint64_t compared_before = compared_keys_;
  std::string cursor = "0";
  do {
    const Result<resp::Reply> page = source_.call({"SCAN", cursor, "COUNT", "100"});
    if (!page) return page.error();
    if (page->elements.size() != 2) return refusal("The Redis gave an unexpected reply to SCAN");
    cursor = page->elements[0].text;
    std::vector<std::string> keys;
    for (const resp::Reply& key : page->elements[1].elements) keys.push_back(key.text);
    compared_keys_ += keys.size();
    // A key or a field may expire between the two reads, so only a difference that stays counts.
    for (int attempt = 0; !keys.empty(); ++attempt) {
      constexpr int kAttempts = 5;
      if (attempt == kAttempts) return refusal(fmt::format("The key '{}' in {} differs", plain_text(keys.front()), db));
      if (Status ready = attempt == 0 ? client::check_interrupted() : catch_up_(); !ready) return ready;
      Result<std::vector<std::string>> different = find_differences(keys);
      if (!different) return different.error();
      keys = std::move(*different);
    }
  } while (cursor != "0" && (keys_max == 0 || compared_keys_ - compared_before < keys_max));
  return Done{};
}

Result<std::vector<std::string>> Comparison::find_differences(const std::vector<std::string>& keys) {
  std::vector<client::Request> requests;
  requests.reserve(keys.size());
  for (const std::string& key : keys) requests.push_back({"TYPE", key});
  const Result<Replies> types = source_.call_all(requests);
  if (!types) return types.error();
  for (std::size_t i = 0; i < keys.size(); ++i) requests[i] = sampling_request(keys[i], (*types)[i].text);
  const Result<Replies> samples = source_.call_all(requests);
  if (!samples) return samples.error();

  requests.clear();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    for (client::Request& read : reads_of(keys[i], (*types)[i].text, (*samples)[i]))
      requests.push_back(std::move(read));
  }
  const Result<Replies> originals = source_.call_all(requests);
  const Result<Replies> copies = originals ? copy_.call_all(requests) : originals.error();
  if (!copies) return copies.error();
  std::vector<std::string> different;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const resp::Reply& original = (*originals)[i];
    const resp::Reply& copy = (*copies)[i];
    if (agree(requests[i], original, copy) && copy.type != resp::Reply::Type::kError) continue;
    for (const resp::Reply* reply : {&original, &copy}) {
      if (reply->type == resp::Reply::Type::kError && !reply->text.starts_with("WRONGTYPE"))
        return refusal(reply->text);
    }
    if (different.empty() || different.back() != requests[i][1]) different.push_back(requests[i][1]);
  }
  return different;
}

}  // namespace redraft::tools
