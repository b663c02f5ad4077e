#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/reply_reader.h"
#include "server/search/index/index.h"
#include "server/store/store.h"

namespace redraft::search::testing {

using Words = std::vector<std::string>;
using Fields = std::vector<std::pair<std::string, std::string>>;

[[nodiscard]] Words split(std::string_view text, char separator = ' ');
[[nodiscard]] Words joined(Words first, const Words& second);
[[nodiscard]] std::vector<std::string_view> views_of(const Words& words);
[[nodiscard]] std::string blob_of(const std::vector<float>& numbers);
// Returns the reply on one line, with arrays in [] and maps in {}.
[[nodiscard]] std::string flat(const resp::Reply& reply);

// Stores with one index each, which stand for the shards of a cluster. Every change updates the index.
class Rig final : private store::Breather {
 public:
  // `create` is FT.CREATE after the index name, with spaces between the words.
  explicit Rig(std::string_view create, std::size_t shards = 1);
  explicit Rig(const Definition& definition, std::size_t shards = 1);

  [[nodiscard]] std::size_t shard_of(std::string_view key) const;
  [[nodiscard]] Index& index() { return *shards_[0]->index; }

  void hset(std::string_view key, const Fields& fields);
  void set_json(std::string_view key, std::string_view text);
  void set_string(std::string_view key);
  void remove(std::string_view key);
  // Both functions ignore what does not exist. A time of 0 removes the TTL.
  void expire_at(std::string_view key, std::uint64_t time_ms);
  void expire_field_at(std::string_view key, std::string_view field, std::uint64_t time_ms);
  void apply_clock(std::uint64_t time_ms);
  void free_expired();

  // Runs FT.SEARCH, FT.TAGVALS or FT.INFO.
  [[nodiscard]] resp::Reply run(const Words& command);
  // Runs FT.SEARCH, and returns `flat` of the reply.
  std::string search(const std::string& query, std::string_view options = "", const Words& more = {});
  // Returns the keys that match in dialect 2, sorted and with spaces between them, or the error.
  std::string keys(const std::string& query, std::string_view options = "", const Words& more = {});

  resp::Writer::Protocol protocol = resp::Writer::Protocol::kResp2;
  std::size_t steps = 100'000;  // for each slice
  std::uint64_t read_ms = 0;    // the clock of reads, if it is later than the applied one
  std::function<void()> between_slices;
  std::function<void(std::size_t shard)> after_scan;
  std::function<void()> while_encoding;

  // About the last `run`.
  std::size_t slices = 0;
  bool needs_entry = false;
  std::size_t breaths = 0;  // since the start

 private:
  struct Shard {
    store::Store store{{.hash_seed = 7}};
    std::optional<Index> index;
    Words expired;
  };

  void breathe() override { ++breaths; }
  store::Store& store_of(std::string_view key) { return shards_[shard_of(key)]->store; }
  void update(std::string_view key);
  Result<std::string> scan(const Request& request, std::size_t shard, bool is_search);
  Status answer(const Words& command, resp::Writer& reply);

  std::vector<std::unique_ptr<Shard>> shards_;
  std::uint64_t entries_ = 0;
};

}  // namespace redraft::search::testing
