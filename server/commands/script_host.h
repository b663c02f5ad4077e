#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/scripting/machine.h"
#include "server/scripting/script_flags.h"
#include "server/scripting/sha1.h"
#include "server/scripting/shebang.h"
#include "server/store/script_inputs.h"

namespace redraft::store {
class Scripts;
struct Library;
}  // namespace redraft::store

namespace redraft::commands {

class Context;
struct Command;

// What a node has for running scripts: the machine, code compiled before, what it learned of it, and the run under way.
// One per replica. Nothing here is replicated and nothing decides state: a node without it only works more.
class ScriptHost {
 public:
  // Hints from the source text about the commands that a script or library calls. script_trial.cc computes them once.
  struct Clues {
    bool names_keyspace_command = false;
    bool deletes_computed_keys = false;
    bool names_pubsub_command = false;
  };
  // A script by its digest. Kept for reuse, so a pointer holds until the next call.
  struct Script {
    std::string body;
    scripting::Image image;
    scripting::Environment environment = scripting::Environment::kRedis8;  // of the image
    std::uint32_t flags = 0;                                               // scripting::ScriptFlag
    bool writes = false;  // it did when it ran last, and before long: it is not tried as a read
    std::optional<Clues> clues;
    std::list<std::string_view>::iterator use;
  };
  struct LoadedLibrary {
    std::string code;
    scripting::Image image;
    scripting::Environment environment;
    std::optional<Clues> clues = {};
  };

  // `breather` outlives it; nullptr: nobody is to be served.
  explicit ScriptHost(store::Breather* breather = nullptr);
  ~ScriptHost();
  ScriptHost(const ScriptHost&) = delete;
  ScriptHost& operator=(const ScriptHost&) = delete;

  [[nodiscard]] scripting::Machine& machine();

  // The script compiled; nullptr with Redis's error line when it is none.
  [[nodiscard]] Script* prepare(std::string_view sha, std::string_view body, scripting::ShebangWords words,
                                scripting::Environment environment, std::string& error);
  // Whether `prepare` would take it, and if not, why. Nothing is kept: what is loaded need never be run.
  [[nodiscard]] bool check(std::string_view sha, std::string_view body, scripting::ShebangWords words,
                           std::string& error);
  // The name of a script: its SHA-1 in hexadecimal. Remembered for the bodies that came last, since the same ones come
  // again and again and comparing one costs a hundredth of digesting it.
  [[nodiscard]] std::string_view digest_of(std::string_view body);
  // Compiled before on this node; nullptr otherwise.
  [[nodiscard]] Script* find(std::string_view sha);
  // Calls visit(digest, body).
  template <class Visit>
  void for_each_script(Visit visit) const {
    for (const auto& [sha, script] : scripts_) visit(std::string_view(sha), std::string_view(script.body));
  }
  // SCRIPT FLUSH.
  void forget_scripts();
  // The library with its functions registered. `name` and `library` are the store's. A library always runs in the
  // environment in which it was first loaded, because in another its code might fail or register other functions.
  [[nodiscard]] const scripting::Image& prepare_library(std::string_view name, const store::Library& library,
                                                        store::Breather& breather);
  // Returns the library that `prepare_library` has just prepared.
  [[nodiscard]] LoadedLibrary& prepared_library(std::string_view name) { return libraries_.find(name)->second; }
  // False for a library whose code runs for too long when it is loaded. For the leader: in the log it could not be
  // ended. Whatever else is wrong with it is found when it is loaded.
  [[nodiscard]] bool loads_in_time(std::string_view code, scripting::Environment environment,
                                   store::Breather& breather);
  void keep_library(std::string_view name, std::string_view code, scripting::Environment environment,
                    scripting::Image image);
  // Frees the images of the libraries that `scripts` no longer has.
  void forget_deleted_libraries(const store::Scripts& scripts);
  // The memory of the compiled scripts, and of the loaded libraries.
  [[nodiscard]] std::size_t script_memory() const { return bytes_; }
  [[nodiscard]] std::size_t library_memory() const { return library_bytes_; }
  // As `Script::writes`, by the function's name in lower case.
  [[nodiscard]] bool function_writes(std::string_view name) const { return writing_functions_.contains(name); }
  void note_function(std::string_view name, bool writes);

  // ---- A read that turned out to write: it replied nothing, and must go through the log.
  void want_log() { wants_log_ = true; }
  [[nodiscard]] bool wants_log() const { return wants_log_; }
  [[nodiscard]] bool take_wants_log() {
    killed_ = false;
    return std::exchange(wants_log_, false);
  }
  // A script of this read was killed. So what comes behind it in a transaction may not write any more: by the log all
  // of it would run again.
  void note_killed() { killed_ = true; }
  [[nodiscard]] bool killed() const { return killed_; }

  // ---- The run under way, for SCRIPT KILL, FUNCTION KILL and FUNCTION STATS
  struct Running {
    std::string_view name;                        // these views hold until its end
    std::span<const std::string_view> arguments;  // of the command
    std::uint64_t since_ms = 0;  // by the clock of FUNCTION STATS; 0 until it was watched for the first time
    bool function = false;
    bool applying = false;  // by the log: every node does the same, so no node may end it
    bool wrote = false;
    bool slow = false;  // other clients are told so
    bool kill = false;  // somebody asked

    // What other clients are told meanwhile, as a whole error line.
    [[nodiscard]] std::string_view busy_error() const;
  };
  [[nodiscard]] Running* running() { return running_ ? &*running_ : nullptr; }
  [[nodiscard]] const Running* running() const { return running_ ? &*running_ : nullptr; }
  void begin_run(const Running& running) { running_ = running; }
  void end_run() { running_.reset(); }

  // What the node wants to know of its runs. All calls come from inside a command.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    // Every now and then while it runs: the place to serve other clients, and to ask for its end.
    virtual void script_runs(Running& running) = 0;
    virtual void script_begins(const Context& context) = 0;
    // It calls a command, which answers this. Not said of those that were refused.
    virtual void script_calls(std::uint32_t db, const Command& command,
                              std::span<const std::string_view> arguments) = 0;
    virtual void script_called(const Command& command, std::span<const std::string_view> arguments,
                               std::string_view reply) = 0;
    // `error` is the error reply, with its leading '-' and without its line ending.
    virtual void script_refused(const Command& command, std::string_view error) = 0;
    // `again`: nothing came of it, it will run once more by the log.
    virtual void script_ended(bool again) = 0;
    // The script has reached a limit, and its client gets this error.
    virtual void script_aborted(std::string_view /*error*/) {}
    // redis.log, with Redis's levels from 0, debug, to 3, warning.
    virtual void script_logs(int level, std::string_view line) = 0;
    // Called when a script runs DEBUG SLEEP. The script's result does not depend on whether this node pauses.
    virtual void script_sleeps(std::uint64_t /*microseconds*/) {}
    // maxmemory is reached, and there is nothing to evict. Asked of runs that only read, before they come to a write.
    [[nodiscard]] virtual bool script_lacks_memory() const = 0;
  };
  // Whether a script that is about to write finds no memory. One that the log runs is told by its entry, so that it is
  // the same on every node: `set_entry_lacks_memory` is called before it and after it.
  [[nodiscard]] bool lacks_memory(bool applying) const {
    return applying ? entry_lacks_memory_ : watcher_ != nullptr && watcher_->script_lacks_memory();
  }
  void set_entry_lacks_memory(bool lacks) { entry_lacks_memory_ = lacks; }
  // nullptr: nobody.
  void set_watcher(Watcher* watcher) { watcher_ = watcher; }
  [[nodiscard]] Watcher* watcher() { return watcher_; }

  // Provides this node's values to a script that runs as a read, in place of the replicated store::ScriptInputs.
  class Node {
   public:
    virtual ~Node() = default;
    [[nodiscard]] virtual std::uint64_t script_memory() = 0;
    [[nodiscard]] virtual const store::SubscriberCounts& subscribers() const = 0;
    [[nodiscard]] virtual const store::SubscriberCounts& home_subscribers() const = 0;
    [[nodiscard]] virtual const store::RenamedCommands& renamed_commands() const = 0;
  };
  void set_node(Node* node) { node_ = node; }
  [[nodiscard]] Node* node() { return node_; }  // may be null
  std::uint64_t read_time_us = 0;               // the newest result of TIME in such a script

 private:
  static constexpr std::size_t kImagesMax = std::size_t{64} << 20;
  static constexpr std::size_t kDigests = 16;
  static constexpr std::size_t kDigestedMax = std::size_t{64} << 10;  // the longest body that is kept for its digest
  struct Digested {
    std::string body;
    scripting::Sha1Hex digest{};
  };
  void forget_oldest();

  store::Breather* breather_;
  std::unique_ptr<scripting::Machine> machine_;
  std::map<std::string, Script, std::less<>> scripts_;
  std::list<std::string_view> by_use_;  // oldest first; views of the keys
  std::size_t bytes_ = 0;
  std::map<std::string, LoadedLibrary, std::less<>> libraries_;
  std::size_t library_bytes_ = 0;                         // of their images
  std::set<std::string, std::less<>> writing_functions_;  // of the libraries that are kept
  bool wants_log_ = false;
  bool killed_ = false;
  bool entry_lacks_memory_ = false;
  std::optional<Running> running_;
  std::array<Digested, kDigests> digests_;
  Watcher* watcher_ = nullptr;
  Node* node_ = nullptr;
};

}  // namespace redraft::commands
