#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/shards/load.h"

namespace redraft::sim::shards {

// Clients that change documents, search them at any node, and create and drop indexes. Each document holds a counter
// that only grows, so the replies that came before a search and the writes that were sent during it bound its result.
// Each document also has a vector, which changes often but stays near a point that depends on the document's number.
// A second number is a balance. Transactions keep the sum of the balances at 0, so a search that sees half of one
// fails.
class SearchLoad {
 public:
  SearchLoad(Cluster& cluster, Load& load);

  // The following three functions run the cluster until they are done. They need a cluster without faults.
  void write_documents();
  void finish_requests();
  void check_indexes();

  // In a calm cluster no search may get -TRYAGAIN.
  void start(bool calm);
  void stop() { running_ = false; }

 private:
  struct Document {
    std::string key;
    std::int64_t seen = 0;  // the highest value in any reply
    std::int64_t sent = 0;  // the increments that have run or may still run
  };
  struct Index {
    enum class State : std::uint8_t { kAbsent, kPresent, kUncertain };
    std::string name;
    State state = State::kAbsent;
    std::uint64_t changes = 0;  // how many commands were sent for it
  };
  // A query for the documents whose counter is at least `minimum`, and what was known when it was sent.
  struct Search {
    const Index* index = nullptr;
    Index index_before;
    std::vector<Document> before;
    std::int64_t minimum = 0;
    bool aggregates = false;
    std::optional<std::size_t> center = {};  // a KNN query for this document and the two next to it
  };
  using Step = void (SearchLoad::*)(ClusterClient&);

  [[nodiscard]] Answer ask(Command command);
  void continue_later(ClusterClient& client, Step step, std::uint64_t pause_max_us);
  [[nodiscard]] std::vector<Shard*> members() const;
  [[nodiscard]] Node& any_node();

  [[nodiscard]] Command move_vector(const Document& document);
  void increment(ClusterClient& client);
  [[nodiscard]] Command create_command(const Index& index) const;
  void change_index(ClusterClient& client);

  void search(ClusterClient& client);
  [[nodiscard]] Search begin_search(const Index& index);
  [[nodiscard]] static Command command_of(const Search& search);
  void conclude(const Search& search, const Answer& answer);
  [[nodiscard]] Verdict check_answer(const Search& search, const Answer& answer);
  [[nodiscard]] Verdict check_rows(const Search& search, const resp::Reply& reply);
  [[nodiscard]] Verdict check_totals(const Search& search, const resp::Reply& reply) const;

  Cluster& cluster_;
  Load& load_;
  Random random_;
  const bool uses_json_;
  std::vector<std::unique_ptr<ClusterClient>> clients_;
  ClusterClient patient_client_;
  std::vector<Document> documents_;
  std::deque<Index> indexes_;  // the first one is never dropped
  std::size_t busy_clients_ = 0;
  bool running_ = false;
  bool calm_ = false;
};

}  // namespace redraft::sim::shards
