#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "server/commands/command_id.h"

namespace redraft::replica {

// Identifies a read, so that a client's retry is recognized on every node.
struct ReadId {
  static constexpr std::uint64_t kAnyArguments = 0;

  commands::CommandId command = commands::CommandId::kNone;
  std::uint64_t fingerprint = kAnyArguments;  // a hash of the database and the arguments
  friend bool operator==(const ReadId&, const ReadId&) = default;
};

// The part of the apply record that is about reads. It outlives the process and must stay trivially copyable.
// PoisonReads (group/poison/poison_reads.h) holds the rules, and is the only class that changes it.
struct ReadRecord {
  static constexpr std::size_t kEntriesMax = 256;
  static constexpr std::size_t kTrapWordMax = 32;

  // A read in which a process has died. It is either refused, or only suspected because the process was killed.
  struct Entry {
    ReadId read;
    bool refused = false;
    std::uint64_t until_us = 0;  // the entry is dropped at this monotonic time
  };
  struct Activity {
    ReadId read;           // its command is kNone outside of reads; its fingerprint is computed only when it is needed
    bool faulted = false;  // the read itself has raised a fatal signal
  };

  // Returns true if the previous process died in a read.
  bool begin_process() {
    const bool was_reading = running.read.command != commands::CommandId::kNone;
    if (was_reading) last_death = std::exchange(running, {});
    return was_reading;
  }

  Activity running;
  Activity last_death;  // kept until it has become an entry
  // The number of times that CLUSTER POISON ALLOW has emptied the list, as far as this node knows.
  std::uint64_t generation = 0;
  std::size_t count = 0;
  std::array<Entry, kEntriesMax> entries{};

  // DEBUG POISON ... READ: the word that makes a read crash this node, and the CrashKind.
  std::array<char, kTrapWordMax> trap_word{};
  std::uint8_t trap_size = 0;
  std::uint8_t trap_kind = 0;
};

}  // namespace redraft::replica
