#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/crc32c.h"
#include "resp/reply_reader.h"
#include "server/search/aggregate/plan.h"
#include "server/search/index/index.h"
#include "server/store/json.h"
#include "server/store/store.h"

namespace redraft::search::aggregate {

using Words = std::vector<std::string>;
using Fields = std::map<std::string, std::string>;

// Splits a command at `separator`. Tests write "APPLY;@a + 1;AS;b" if a word has spaces.
inline Words words_of(std::string_view text, char separator) {
  Words words(text.empty() ? 0 : 1);
  for (const char c : text) c == separator ? void(words.emplace_back()) : words.back().push_back(c);
  return words;
}
inline Words words_of(std::string_view text) {
  return words_of(text, text.find(';') == std::string_view::npos ? ' ' : ';');
}

// Returns a reply on one line, such as "[2 [a 1] [a nil]]".
inline std::string one_line(const resp::Reply& reply) {
  using Type = resp::Reply::Type;
  if (reply.type == Type::kNull) return "nil";
  if (reply.type == Type::kInteger) return std::to_string(reply.integer);
  if (reply.type != Type::kArray && reply.type != Type::kMap) return reply.text;
  std::string line(1, reply.type == Type::kMap ? '{' : '[');
  for (const resp::Reply& element : reply.elements) {
    line.append(&element == reply.elements.data() ? "" : " ").append(one_line(element));
  }
  return line.append(reply.type == Type::kMap ? "}" : "]");
}

inline std::string write_page(Merge& merge, std::size_t rows = SIZE_MAX, bool resp3 = false) {
  std::string bytes;
  resp::Writer writer(bytes, resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  merge.write(writer, rows);
  const resp::ReplyRead read = resp::read_reply(bytes);
  ensure(read.outcome == resp::ReplyRead::Outcome::kReply && read.consumed == bytes.size(), "a page is one reply");
  return one_line(read.reply);
}

// Keys that are spread over several stores, each with its own index.
class ShardedKeys {
 public:
  // `schema` is what follows the index name in FT.CREATE.
  ShardedKeys(std::string_view schema, std::size_t shards) {
    const Words words = words_of(std::string("FT.CREATE i ").append(schema));
    definition_ = parse_create(std::vector<std::string_view>(words.begin(), words.end())).value();
    while (shards_.size() < shards) shards_.push_back(std::make_unique<Shard>(definition_));
  }

  void set_hash(const std::string& key, const Fields& fields, std::uint64_t expiry_ms = 0) {
    change(key, [&](store::Store& store) {
      store::Hash& hash = store.create_hash(0, key);
      for (const auto& [name, value] : fields) hash.set(name, value);
      if (expiry_ms != 0) store.set_deadline(0, key, expiry_ms);
    });
  }
  void set_json(const std::string& key, std::string_view text) {
    change(key, [&](store::Store& store) { store.put_object(0, key, store::Json::parse(store, text).value(), 0); });
  }
  void remove(const std::string& key) {
    change(key, [](store::Store&) {});
  }

  // `words` are the query and what follows it.
  [[nodiscard]] Result<std::unique_ptr<Request>> parse(const Words& words) const {
    std::vector<std::string_view> arguments = {"FT.AGGREGATE", "i"};
    arguments.insert(arguments.end(), words.begin(), words.end());
    Result<Plan> plan = parse_plan(definition_, arguments);
    if (!plan) return plan.error();
    plan->limits = limits;
    return make_request(*std::move(plan));
  }

  [[nodiscard]] Result<std::vector<std::string>> scan(const Request& request) {
    std::vector<std::string> results;
    for (const std::unique_ptr<Shard>& shard : shards_) {
      const std::unique_ptr<Scan> running = request.begin_scan();
      while (true) {
        shard->store.begin_read(clock_ms);
        const Result<Progress> progress = running->advance(shard->index, shard->store, slice_steps);
        static_cast<void>(shard->store.end_read());  // no log has to confirm the clock here
        if (!progress) return progress.error();
        if (*progress == Progress::kDone) break;
        if (between_slices) between_slices();
      }
      results.push_back(running->take_result());
    }
    return results;
  }

  [[nodiscard]] Result<std::unique_ptr<Merge>> merge(const Request& request, std::vector<std::string> results) {
    std::unique_ptr<Merge> running = request.begin_merge(std::move(results));
    for (merge_slices = 1;; ++merge_slices) {
      const Result<Progress> progress = running->advance(slice_steps);
      if (!progress) return progress.error();
      if (*progress == Progress::kDone) return running;
    }
  }

  // Returns the reply on one line, or the error message.
  [[nodiscard]] std::string run(const Words& words, bool resp3 = false) {
    const Result<std::unique_ptr<Request>> request = parse(words);
    if (!request) return request.error().message;
    Result<std::vector<std::string>> results = scan(**request);
    if (!results) return results.error().message;
    const Result<std::unique_ptr<Merge>> merged = merge(**request, *std::move(results));
    return merged ? write_page(**merged, SIZE_MAX, resp3) : merged.error().message;
  }
  [[nodiscard]] std::string run(std::string_view text, bool resp3 = false) { return run(words_of(text), resp3); }

  Limits limits;
  std::size_t slice_steps = 100;
  std::uint64_t clock_ms = 0;
  std::function<void()> between_slices;  // of a scan
  std::size_t merge_slices = 0;          // of the last merge

 private:
  struct Shard {
    explicit Shard(const Definition& definition) : store(store::Options()), index(definition, breather) {}
    store::NoBreather breather;
    store::Store store;
    Index index;
  };

  void change(const std::string& key, const std::function<void(store::Store&)>& create) {
    Shard& shard = *shards_[crc32c_extend(0, key) % shards_.size()];
    shard.store.remove(0, key);
    create(shard.store);
    shard.index.update(shard.store, key, shard.store.peek(0, key));
  }

  Definition definition_;
  std::vector<std::unique_ptr<Shard>> shards_;
};

}  // namespace redraft::search::aggregate
