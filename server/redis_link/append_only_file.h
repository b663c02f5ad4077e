#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/script_host.h"
#include "server/redis_link/items.h"
#include "server/store/breather.h"
#include "server/store/store.h"

namespace redraft::redis_link {

// The data that results from an append-only file. The commands are replayed in this process's memory, as a starting
// Redis replays them, and only the resulting keys are imported. Each key is therefore sent once and can safely be
// resent.
class AppendOnlyFile final : public Items, private commands::Surroundings, private store::Breather {
 public:
  // The largest practical number of databases for a cluster. An empty database costs almost nothing.
  static constexpr std::uint32_t kDatabasesMax = 1024;

  explicit AppendOnlyFile(std::uint32_t databases_max = kDatabasesMax);

  // Changes a limit under which the commands run, such as script-steps-max.
  void set_setting(std::string_view name, std::string_view value) { store_.set_setting(name, value); }

  [[nodiscard]] Status load(RdbFile& dump);
  // Replays one file. As in Redis, the last file may end in a torn command or transaction, which is skipped.
  [[nodiscard]] Status replay(std::string_view commands, bool last);
  // Call this after the last file, and before `next`.
  void finish_replay();
  // Adds the keys that the replay has left.
  void count_keys(KeyCensus& census);

  Result<RdbItem> next() override;
  std::uint64_t position() const override { return position_; }
  std::uint64_t size() const override { return size_; }
  std::uint64_t databases() const override { return databases_; }
  std::uint64_t bytes() const override { return store_.used_memory(); }

 private:
  using Words = std::span<const std::string_view>;
  struct PendingItem {
    RdbItem item;
    std::string key;
    std::string value;
  };

  void dispatch(Words words, std::string_view request);
  void run_request(std::string_view request);
  void run(Words words);
  void leave_out(Words words, const std::string& reason);
  void queue_key(std::uint32_t db, const store::Key& key);

  resp::Writer* waiting_client(const commands::Origin&) override { return nullptr; }
  void notify(commands::Event, std::string_view, std::string_view, std::uint32_t) override {}
  commands::ScriptHost* script_host() override { return &scripts_; }
  void breathe() override {}

  store::Store store_;
  commands::ScriptHost scripts_;
  std::uint64_t index_ = 0;
  std::uint64_t clock_ms_;
  std::uint32_t db_ = 0;
  std::uint64_t databases_ = 1;
  bool in_transaction_ = false;
  std::vector<std::string_view> queued_;

  std::deque<PendingItem> pending_;  // items that `next` has yet to return
  bool front_returned_ = false;      // the first pending item was returned already, and its views must stay valid
  std::uint32_t scan_db_ = 0;
  std::uint64_t cursor_ = 0;
  std::uint64_t position_ = 0;
  std::uint64_t size_ = 0;
};

}  // namespace redraft::redis_link
