#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "server/client/client.h"

namespace redraft::tools {

// Compares a fenced Redis with the cluster that replicates it. The Redis accepts no writes, but its keys and hash
// fields still expire.
class Comparison {
 public:
  // `catch_up` returns once the cluster has applied everything that the Redis had done before the call.
  Comparison(client::Client& source, client::Client& copy, std::function<Status()> catch_up)
      : source_(source), copy_(copy), catch_up_(std::move(catch_up)) {}

  // Compares the function libraries, and for each database the number of keys and up to `keys_max` keys, or all if it
  // is 0. For a key, it compares the type, expiry time, size and the first part of the content. A difference is an
  // error.
  [[nodiscard]] Status run(std::uint64_t keys_max);

  [[nodiscard]] std::uint64_t total_keys() const { return total_keys_; }
  [[nodiscard]] std::uint64_t compared_keys() const { return compared_keys_; }

 private:
  [[nodiscard]] Result<http::Info> compare_counts();
  [[nodiscard]] Status compare_functions();
  [[nodiscard]] Status compare_database(const std::string& db, std::uint64_t keys_max);
  // Returns those of `keys` that differ.
  [[nodiscard]] Result<std::vector<std::string>> find_differences(const std::vector<std::string>& keys);

  client::Client& source_;
  client::Client& copy_;
  std::function<Status()> catch_up_;
  std::uint64_t total_keys_ = 0;
  std::uint64_t compared_keys_ = 0;
};

}  // namespace redraft::tools
