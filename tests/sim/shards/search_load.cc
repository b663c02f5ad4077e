#include "tests/sim/shards/search_load.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

#include "base/little_endian.h"
#include "server/search/registry.h"
#include "server/store/store.h"

namespace redraft::sim::shards {
namespace {

constexpr std::size_t kDocuments = 16;
constexpr std::size_t kSearchClients = 5;
constexpr std::uint64_t kFirstSearchClient = 1000;
constexpr std::uint64_t kSearchPatience_us = 30'000'000;

bool is_error_reply(const Answer& answer) {
  return answer.reply.type == resp::Reply::Type::kError;
}

std::int64_t counter_in(const resp::Reply& reply) {
  return reply.type == resp::Reply::Type::kInteger ? reply.integer : std::stoll(reply.text);
}

std::string point_blob(std::size_t x, std::size_t y) {
  std::string blob;
  append_little(blob, static_cast<float>(x));
  append_little(blob, static_cast<float>(y));
  return blob;
}

std::string bounds_text(std::int64_t value, std::int64_t low, std::int64_t high) {
  return std::to_string(value) + ", not " + std::to_string(low) + " to " + std::to_string(high);
}

}  // namespace

SearchLoad::SearchLoad(Cluster& cluster, Load& load)
    : cluster_(cluster),
      load_(load),
      random_(cluster.random.next()),
      uses_json_(random_.chance(1, 2)),
      patient_client_(cluster, kFirstSearchClient + kSearchClients, kSearchPatience_us) {
  for (std::size_t i = 0; i < kSearchClients; ++i) {
    const std::uint64_t patience_ms = random_.chance(1, 3) ? 8'000 : random_.between(300, 1'500);
    clients_.push_back(std::make_unique<ClusterClient>(cluster, kFirstSearchClient + i, patience_ms * kMillisecond_us));
  }
  for (std::size_t i = 0; i < kDocuments; ++i) {
    documents_.push_back({"doc:" + load.tags()[random_.below(load.tags().size())] + std::to_string(i)});
  }
  indexes_.push_back({"index0", Index::State::kPresent});
}

// Sends the command to a leader that serves slots, and runs the cluster until it has the answer.
Answer SearchLoad::ask(Command command) {
  const auto answer = std::make_shared<std::optional<Answer>>();
  patient_client_.send_to(*cluster_.owner_of(0)->leader(), {std::move(command)},
                          [answer](const std::vector<Answer>& answers) { *answer = answers[0]; });
  return cluster_.run_until(2 * kSearchPatience_us, [&] { return answer->has_value(); }) ? **answer : Answer();
}

void SearchLoad::write_documents() {
  for (const Document& document : documents_) {
    const std::string& key = document.key;
    static_cast<void>(load_.insist(key, {uses_json_ ? Command{"JSON.SET", key, "$", R"({"n":0,"b":0})"}
                                                    : Command{"HSET", key, "n", "0", "b", "0"}}));
    static_cast<void>(load_.insist(key, {move_vector(document)}));
  }
  const Answer created = ask(create_command(indexes_[0]));
  patient_client_.hang_up();  // a power failure would leave the connection open
  if (created.reply.text != "OK") cluster_.fail("the first index cannot be created: " + created.reply.text);
}

// ---- The clients' loops

void SearchLoad::start(bool calm) {
  running_ = true;
  calm_ = calm;
  constexpr std::array<Step, kSearchClients> kRoles{&SearchLoad::increment, &SearchLoad::increment, &SearchLoad::search,
                                                    &SearchLoad::search, &SearchLoad::change_index};
  busy_clients_ = kSearchClients;
  for (std::size_t i = 0; i < kSearchClients; ++i) continue_later(*clients_[i], kRoles[i], 1'000);
}

void SearchLoad::finish_requests() {
  if (!cluster_.run_until(kSearchPatience_us, [this] { return busy_clients_ == 0; })) {
    cluster_.fail("a search client has not finished");
  }
}

void SearchLoad::continue_later(ClusterClient& client, Step step, std::uint64_t pause_max_us) {
  cluster_.schedule.after(random_.skewed(100, pause_max_us), [this, &client, step] {
    running_ ? (this->*step)(client) : static_cast<void>(--busy_clients_);
  });
}

std::vector<Shard*> SearchLoad::members() const {
  std::vector<Shard*> found;
  for (const auto& shard : cluster_.shards()) {
    if (!shard->retired() && (shard->newest().member || !shard->newest().served.empty())) found.push_back(shard.get());
  }
  return found;
}

Node& SearchLoad::any_node() {
  const std::vector<Shard*> all = members();
  return all[random_.below(all.size())]->any_node(random_);
}

// ---- Writes

Command SearchLoad::move_vector(const Document& document) {
  const std::size_t x = 100 * static_cast<std::size_t>(&document - documents_.data()) + random_.below(10);
  const std::size_t y = random_.below(3);
  if (!uses_json_) return {"HSET", document.key, "v", point_blob(x, y)};
  return {"JSON.SET", document.key, "$.v", "[" + std::to_string(x) + "," + std::to_string(y) + "]"};
}

// A transaction over two shards can be acknowledged while one of its documents is still locked and unchanged.
void SearchLoad::increment(ClusterClient& client) {
  std::vector<Document*> changed(random_.between(1, 2));
  const char* const add = uses_json_ ? "JSON.NUMINCRBY" : "HINCRBY";
  std::vector<Command> pipeline{{"MULTI"}};
  for (Document*& document : changed) {
    document = &documents_[random_.below(documents_.size())];
    ++document->sent;
    pipeline.push_back({add, document->key, "n", "1"});
  }
  const std::string amount = std::to_string(random_.between(1, 1000));
  pipeline.push_back({add, changed.front()->key, "b", "-" + amount});
  pipeline.push_back({add, changed.back()->key, "b", amount});
  pipeline.push_back(move_vector(*changed[0]));
  pipeline.push_back({"EXEC"});
  client.send(changed[0]->key, std::move(pipeline), [this, &client, changed](const std::vector<Answer>& answers) {
    const Answer& answer = answers.back();
    for (std::size_t i = 0; i < changed.size(); ++i) {
      Document& document = *changed[i];
      if (answer.fate == Fate::kRefused) --document.sent;
      if (answer.fate != Fate::kDone) continue;
      if (answer.reply.elements.size() != changed.size() + 3 ||
          answer.reply.elements[i].type == resp::Reply::Type::kError) {
        return cluster_.fail("an increment of " + document.key + " has failed: " + answer.reply.text);
      }
      document.seen = std::max(document.seen, counter_in(answer.reply.elements[i]));
    }
    continue_later(client, &SearchLoad::increment, 100'000);
  });
}

Command SearchLoad::create_command(const Index& index) const {
  Command command{"FT.CREATE", index.name, "ON", uses_json_ ? "JSON" : "HASH", "PREFIX", "1", "doc:", "SCHEMA"};
  command.insert(command.end(), {uses_json_ ? "$.b" : "b", "AS", "b", "NUMERIC"});
  command.insert(command.end(), {uses_json_ ? "$.n" : "n", "AS", "n", "NUMERIC", uses_json_ ? "$.v" : "v", "AS", "v"});
  command.insert(command.end(),
                 {"VECTOR", "HNSW", "8", "TYPE", "FLOAT32", "DIM", "2", "DISTANCE_METRIC", "L2", "M", "2"});
  return command;
}

// A command whose outcome is unknown may still run later, so its index is never changed again.
void SearchLoad::change_index(ClusterClient& client) {
  const bool drops = indexes_.size() > 1 && indexes_.back().state == Index::State::kPresent;
  if (indexes_.size() == 1 || indexes_.back().state == Index::State::kUncertain) {
    indexes_.push_back({"index" + std::to_string(indexes_.size())});
  }
  Index& index = indexes_.back();
  const Index::State before = std::exchange(index.state, Index::State::kUncertain);
  ++index.changes;
  const Command command = drops ? Command{"FT.DROPINDEX", index.name} : create_command(index);
  client.send_to(any_node(), {command}, [=, this, &client, &index](const std::vector<Answer>& answers) {
    if (answers[0].fate == Fate::kRefused) index.state = before;
    if (answers[0].fate == Fate::kDone) {
      if (is_error_reply(answers[0])) return cluster_.fail(to_text(command) + " got " + answers[0].reply.text);
      index.state = drops ? Index::State::kAbsent : Index::State::kPresent;
    }
    continue_later(client, &SearchLoad::change_index, 1'500'000);
  });
}

// ---- Searches

SearchLoad::Search SearchLoad::begin_search(const Index& index) {
  if (random_.chance(1, 3)) return {&index, index, documents_, 0, false, random_.between(1, kDocuments - 2)};
  const bool aggregates = random_.chance(1, 2);
  const bool finds_all = aggregates || random_.chance(1, 2);
  const std::int64_t minimum = finds_all ? 0 : documents_[random_.below(documents_.size())].seen;
  return {&index, index, documents_, minimum, aggregates};
}

Command SearchLoad::command_of(const Search& search) {
  if (search.center) {
    // With a beam that is wider than the graph, the result is exact.
    Command command{"FT.SEARCH", search.index->name, "*=>[KNN 3 @v $q EF_RUNTIME 100 HYBRID_POLICY BATCHES]"};
    command.insert(command.end(),
                   {"PARAMS", "2", "q", point_blob(100 * *search.center, 0), "RETURN", "1", "n", "DIALECT", "2"});
    return command;
  }
  const std::string query = "@n:[" + std::to_string(search.minimum) + " +inf]";
  if (!search.aggregates) return {"FT.SEARCH", search.index->name, query, "RETURN", "1", "n", "LIMIT", "0", "100"};
  Command command{"FT.AGGREGATE", search.index->name, query, "GROUPBY", "0", "REDUCE", "COUNT", "0"};
  command.insert(command.end(), {"REDUCE", "SUM", "1", "@n", "REDUCE", "SUM", "1", "@b"});
  return command;
}

void SearchLoad::search(ClusterClient& client) {
  Search search = begin_search(random_.chance(2, 3) ? indexes_[0] : indexes_.back());
  Command command = command_of(search);
  client.send_to(any_node(), {std::move(command)},
                 [this, &client, search = std::move(search)](const std::vector<Answer>& answers) {
                   conclude(search, answers[0]);
                   continue_later(client, &SearchLoad::search, 100'000);
                 });
}

void SearchLoad::conclude(const Search& search, const Answer& answer) {
  if (const Verdict broken = check_answer(search, answer)) cluster_.fail(to_text(command_of(search)) + " " + *broken);
}

Verdict SearchLoad::check_answer(const Search& search, const Answer& answer) {
  if (calm_ && answer.reply.text.starts_with("TRYAGAIN")) return "got -TRYAGAIN without any fault";
  if (answer.fate != Fate::kDone) return std::nullopt;
  const bool is_stable = search.index->changes == search.index_before.changes;
  const Index::State state = is_stable ? search.index_before.state : Index::State::kUncertain;
  if (is_error_reply(answer)) {
    const bool may_be_absent = state != Index::State::kPresent && answer.reply.text.ends_with("no such index");
    return may_be_absent ? Verdict() : "got " + answer.reply.text;
  }
  if (state == Index::State::kAbsent) return "finds an index that does not exist";
  ++cluster_.outcome.searches;
  return search.aggregates ? check_totals(search, answer.reply) : check_rows(search, answer.reply);
}

// The reply has the number of rows, and then each key with its field and value.
Verdict SearchLoad::check_rows(const Search& search, const resp::Reply& reply) {
  std::map<std::string, std::int64_t> found;
  for (std::size_t i = 1; i < reply.elements.size(); i += 2) {
    const std::string& key = reply.elements[i].text;
    if (!found.emplace(key, counter_in(reply.elements.at(i + 1).elements.at(1))).second) return "repeats " + key;
  }
  if (std::cmp_not_equal(reply.elements.at(0).integer, found.size())) return "has a total that differs from its rows";
  for (std::size_t i = 0; i < documents_.size(); ++i) {
    Document& document = documents_[i];
    const auto row = found.extract(document.key);
    if (search.center && (i + 1 < *search.center || i > *search.center + 1)) {
      if (row.empty()) continue;
      return "finds the distant " + document.key;
    }
    if (row.empty() && search.before[i].seen >= search.minimum) return "misses " + document.key;
    if (row.empty()) continue;
    const std::int64_t low = std::max(search.before[i].seen, search.minimum);
    if (row.mapped() < low || row.mapped() > document.sent) {
      return "finds " + document.key + " at " + bounds_text(row.mapped(), low, document.sent);
    }
    document.seen = std::max(document.seen, row.mapped());
  }
  return found.empty() ? Verdict() : "finds the unknown key " + found.begin()->first;
}

Verdict SearchLoad::check_totals(const Search& search, const resp::Reply& reply) const {
  if (reply.elements.size() != 2) return "has " + std::to_string(reply.elements.size()) + " elements";
  const std::int64_t count = counter_in(reply.elements[1].elements.at(1));
  if (std::cmp_not_equal(count, documents_.size())) return "counts " + std::to_string(count) + " documents";
  const std::int64_t balance = counter_in(reply.elements[1].elements.at(5));
  if (balance != 0) {
    return "sees a part of a transaction: the balances add up to " + std::to_string(balance);
  }
  std::int64_t low = 0;
  std::int64_t high = 0;
  for (const Document& document : search.before) low += document.seen;
  for (const Document& document : documents_) high += document.sent;
  const std::int64_t sum = counter_in(reply.elements[1].elements.at(3));
  return sum >= low && sum <= high ? Verdict() : "has the sum " + bounds_text(sum, low, high);
}

void SearchLoad::check_indexes() {
  const auto names_on = [](const Shard* shard) { return search::index_names(*shard->leader()->replica().store()); };
  for (const Shard* shard : members()) {
    if (names_on(shard) != names_on(members()[0])) return cluster_.fail(shard->name() + " has other indexes");
  }
  for (const Index& index : indexes_) {
    const Search search = begin_search(index);
    const Answer answer = ask(command_of(search));
    answer.fate == Fate::kDone ? conclude(search, answer) : cluster_.fail("a search gets no answer without any fault");
  }
}

}  // namespace redraft::sim::shards
