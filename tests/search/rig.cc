#include "tests/search/rig.h"

#include <algorithm>

#include "base/check.h"
#include "server/search/query/query.h"
#include "server/search/scan/statistics.h"
#include "server/store/json.h"

namespace redraft::search::testing {

Words split(std::string_view text, char separator) {
  Words words;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(separator), text.size());
    words.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return words;
}

Words joined(Words first, const Words& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

std::vector<std::string_view> views_of(const Words& words) {
  return {words.begin(), words.end()};
}

std::string blob_of(const std::vector<float>& numbers) {
  return {reinterpret_cast<const char*>(numbers.data()), numbers.size() * sizeof(float)};
}

std::string flat(const resp::Reply& reply) {
  using Type = resp::Reply::Type;
  if (reply.type == Type::kNull) return "nil";
  if (reply.type == Type::kInteger) return std::to_string(reply.integer);
  if (reply.type != Type::kArray && reply.type != Type::kMap && reply.type != Type::kSet) return reply.text;
  std::string text = reply.type == Type::kMap ? "{" : "[";
  for (const resp::Reply& element : reply.elements) text.append(text.size() > 1 ? " " : "").append(flat(element));
  return text.append(reply.type == Type::kMap ? "}" : "]");
}

Rig::Rig(std::string_view create, std::size_t shards)
    : Rig(*parse_create(views_of(joined({"FT.CREATE", "idx"}, split(create)))), shards) {}

Rig::Rig(const Definition& definition, std::size_t shards) {
  for (std::size_t i = 0; i < shards; ++i) {
    Shard& shard = *shards_.emplace_back(std::make_unique<Shard>());
    shard.index.emplace(definition, static_cast<store::Breather&>(*this));
    shard.store.on_expired([&shard](std::uint32_t /*db*/, std::string_view key) { shard.expired.emplace_back(key); });
  }
  apply_clock(1000);
}

std::size_t Rig::shard_of(std::string_view key) const {
  return store::slot_of(key) % shards_.size();
}

void Rig::update(std::string_view key) {
  Shard& shard = *shards_[shard_of(key)];
  if (shard.index->definition().covers_name(key)) shard.index->update(shard.store, key, shard.store.peek(0, key));
}

void Rig::hset(std::string_view key, const Fields& fields) {
  store::Store& store = store_of(key);
  const store::Key* found = store.find_for_change(0, key);
  auto& hash = found != nullptr ? *static_cast<store::Hash*>(found->object()) : store.create_hash(0, key);
  for (const auto& [name, value] : fields) hash.set(name, value);
  update(key);
}

void Rig::set_json(std::string_view key, std::string_view text) {
  store_of(key).put_object(0, key, *store::Json::parse(store_of(key), text), 0);
  update(key);
}

void Rig::set_string(std::string_view key) {
  store_of(key).set_string(0, key, "text", 0);
  update(key);
}

void Rig::remove(std::string_view key) {
  store_of(key).remove(0, key);
  update(key);
}

void Rig::expire_at(std::string_view key, std::uint64_t time_ms) {
  if (store_of(key).exists(0, key)) store_of(key).set_deadline(0, key, time_ms);
  update(key);
}

void Rig::expire_field_at(std::string_view key, std::string_view field, std::uint64_t time_ms) {
  const store::Key* found = store_of(key).find_for_change(0, key);
  auto* hash = found != nullptr ? static_cast<store::Hash*>(found->object()) : nullptr;
  if (hash != nullptr && hash->contains(field)) {
    hash->set_deadline(field, time_ms);
    if (time_ms != 0) store_of(key).fields_expire(0, key);
  }
  update(key);
}

void Rig::apply_clock(std::uint64_t time_ms) {
  ++entries_;
  for (const auto& shard : shards_) shard->store.begin_entry(entries_, time_ms);
}

void Rig::free_expired() {
  for (const auto& shard : shards_) {
    shard->store.expire_due(3);
    for (const std::string& key : std::exchange(shard->expired, {})) update(key);
  }
}

Result<std::string> Rig::scan(const Request& request, std::size_t shard, bool is_search) {
  store::Store& store = shards_[shard]->store;
  const std::unique_ptr<Scan> running = shards_.size() == 1 ? request.begin_sole_scan() : request.begin_scan();
  for (;;) {
    ensure(++slices < 1'000'000, "a scan ends");
    store.begin_read(read_ms);
    const Result<Progress> progress = running->advance(*shards_[shard]->index, store, steps);
    needs_entry = store.end_read();
    if (!progress) return progress.error();
    if (*progress == Progress::kDone) break;
    if (between_slices) between_slices();
  }
  if (after_scan && is_search) after_scan(shard);
  while (running->encode(steps) == Progress::kMore) {
    if (while_encoding) while_encoding();
  }
  return running->take_result();
}

Status Rig::answer(const Words& command, resp::Writer& reply) {
  const auto parse = command[0] == "FT.SEARCH" ? parse_search : command[0] == "FT.INFO" ? parse_info : parse_tag_values;
  const Result<std::unique_ptr<Request>> request = parse(index().definition(), views_of(command));
  if (!request) return request.error();
  if (Query* query = (*request)->scored_query(); query != nullptr && shards_.size() > 1) {
    const auto gathering = request_statistics(*parse(index().definition(), views_of(command)));
    auto statistics = std::make_shared<Statistics>();
    for (std::size_t shard = 0; shard < shards_.size(); ++shard) {
      ensure(statistics->add(*scan(*gathering, shard, false)), "a shard's statistics are well-formed");
    }
    query->statistics = std::move(statistics);
  }
  Words results;
  for (std::size_t shard = 0; shard < shards_.size(); ++shard) {
    Result<std::string> result = scan(**request, shard, true);
    if (!result) return result.error();
    results.push_back(*std::move(result));
  }
  const std::unique_ptr<Merge> merge = (*request)->begin_merge(std::move(results));
  while (*merge->advance(steps) == Progress::kMore) {
  }
  merge->write(reply, ~std::size_t{0});
  return Done{};
}

resp::Reply Rig::run(const Words& command) {
  slices = 0;
  std::string bytes;
  resp::Writer reply(bytes, protocol);
  if (const Status status = answer(command, reply); !status) reply.error(status.error().message);
  resp::ReplyRead read = resp::read_reply(bytes);
  ensure(read.outcome == resp::ReplyRead::Outcome::kReply && read.consumed == bytes.size(), "a reply is valid RESP");
  return std::move(read.reply);
}

std::string Rig::search(const std::string& query, std::string_view options, const Words& more) {
  return flat(run(joined(joined({"FT.SEARCH", "idx", query}, split(options)), more)));
}

std::string Rig::keys(const std::string& query, std::string_view options, const Words& more) {
  const Words command = {"FT.SEARCH", "idx", query, "NOCONTENT", "LIMIT", "0", "1000", "DIALECT", "2"};
  const resp::Reply reply = run(joined(joined(command, split(options)), more));
  Words found;
  for (std::size_t i = 1; i < reply.elements.size(); ++i) found.push_back(reply.elements[i].text);
  std::ranges::sort(found);
  std::string text = reply.text;
  for (const std::string& key : found) text.append(text.empty() ? "" : " ").append(key);
  return text;
}

}  // namespace redraft::search::testing
