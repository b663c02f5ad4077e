// Runs generated commands under a store::Journal, undoes half of them, and takes snapshots meanwhile.
#include "server/store/journal.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "server/commands/scripts.h"
#include "server/replica/state/undo_log.h"
#include "server/store/restorer.h"
#include "tests/generator/generator.h"
#include "tests/generator/invariants.h"

namespace redraft::generator {
namespace {

class JournaledStore final : private commands::Surroundings {
 public:
  explicit JournaledStore(std::uint64_t seed) : choices_(seed), random_(seed) {
    store_.set_feature_level(commands::kNewestLevel);
    if (seed % 2 == 0) return;
    for (const char* limit : {"hash-max-listpack-entries", "set-max-listpack-entries", "set-max-intset-entries",
                              "zset-max-listpack-entries", "stream-node-max-entries"}) {
      store_.set_setting(limit, "3");
    }
  }

  void run_entry() {
    store_.begin_entry(store_.index() + 1, std::max(store_.clock_ms(), kFirstClock_ms) + random_.below(20U));
    continue_snapshot();
    const bool undoes = random_.below(2U) == 0;
    const std::string before = undoes ? store_.digest(breather_) : std::string();
    std::string ran;
    {
      // Most values count as large, so that a legacy journal records steps instead of copying them.
      const auto measure = [this](const store::Key&) { return random_.below(8U) == 0 ? 0 : std::uint64_t{1} << 20; };
      const bool is_legacy = random_.below(2U) == 0;
      store::Journal journal(store_, {.is_rehearsal = undoes && is_legacy, .is_legacy = is_legacy, .measure = measure});
      for (std::uint64_t count = 1 + random_.below(8U); count > 0; --count) ran += run_command(journal);
      if (undoes) journal.undo();
    }
    ASSERT_EQ(checker_.check(store_), "") << ran;
    ASSERT_TRUE(!undoes || store_.digest(breather_) == before) << ran;
    static_cast<void>(store_.expire_due(random_.below(2U)));
  }

 private:
  static constexpr std::uint64_t kFirstClock_ms = 1'700'000'000'000;

  std::string run_command(store::Journal& journal) {
    const Request request = generator_.next();
    const commands::Command& command = *request.command;
    const std::uint8_t level = journal.is_legacy() ? commands::kFifthLevel : commands::kSixthLevel;
    if (!command.is(commands::kWrite) || !replica::UndoLog::can_undo(command, level) ||
        commands::is_script_call(command) || command.id == commands::CommandId::kMigrate ||
        (command.categories & commands::kSearchCategory) != 0) {
      return {};
    }
    const std::vector<std::string_view> words(request.words.begin(), request.words.end());
    std::vector<std::uint32_t> positions;
    commands::find_key_positions(command, words, positions);
    for (const std::uint32_t position : positions) {
      checker_.mark_changed(words[position]);
      for (std::uint32_t db = 0; journal.is_legacy() && db < store_.database_count(); ++db) {
        journal.legacy_save(db, words[position]);
      }
    }
    std::string reply;
    resp::Writer writer(reply, resp::Writer::Protocol::kResp2);
    commands::Context context{store_, *this, breather_, writer, random_, &command, words};
    context.clock_ms = store_.clock_ms();
    context.index = store_.index();
    context.applying = true;
    context.may_block = false;
    commands::execute(context);
    std::string line;
    for (const std::string_view word : words) line.append(word.substr(0, 40)) += ' ';
    return line + '\n';
  }

  void continue_snapshot() {
    if (!restorer_) {
      walked_digest_ = store_.digest(breather_);
      store_.begin_walk();
      restorer_.emplace();
    }
    std::string piece;
    const bool more = store_.walk(piece, random_.below(200U));
    ASSERT_TRUE(restorer_->add(piece).ok());
    if (more) return;
    store_.end_walk();
    const Result<std::unique_ptr<store::Store>> restored = restorer_->finish();
    ASSERT_TRUE(restored.ok()) << restored.error().message;
    ASSERT_EQ((*restored)->digest(breather_), walked_digest_);
    restorer_.reset();
  }

  resp::Writer* waiting_client(const commands::Origin&) override { return nullptr; }
  void notify(commands::Event, std::string_view, std::string_view, std::uint32_t) override {}

  Choices choices_;
  Values values_{choices_, true};
  Generator generator_{choices_, values_};
  Random random_;
  store::Store store_{{.databases = 2, .hash_seed = 7}};
  store::NoBreather breather_;
  InvariantChecker checker_;
  std::optional<store::Restorer> restorer_;
  std::string walked_digest_;
};

TEST(Journal, UndoesEveryCommandWhileSnapshotsAreTaken) {
  const std::uint64_t seeds = std::getenv("REDRAFT_LONG") != nullptr ? 1000 : 12;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    JournaledStore store(seed);
    for (int entry = 0; entry < 150; ++entry) ASSERT_NO_FATAL_FAILURE(store.run_entry()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace redraft::generator
