#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/store/codec.h"
#include "server/store/slot_table.h"

namespace redraft::replica {

// The records of the mixed form of a cross-shard request (docs/internals/shards.md, "The mixed form").
// The enumerators' numbers are part of the log format.

// Returns true if the id is that of a command which can have this many arguments.
[[nodiscard]] inline bool is_call(commands::CommandId id, std::size_t argument_count) {
  const commands::Command* const command = commands::find_command(id);
  return command != nullptr && commands::arity_fits(*command, argument_count);
}

// One command of the client, as the coordinator's Commit entry runs it.
struct MixedStep {
  enum class Kind : std::uint8_t {
    kPieces,       // runs all pieces
    kPop,          // runs the piece of the first key that exists
    kGroupRead,    // runs all pieces of an XREADGROUP, or none
    kMove,         // pops at the first piece's shard, and pushes at the second's; the pieces have only their key
    kAssignments,  // runs all pieces of a JSON.MSET, or none
    kRangeStore,   // a ZRANGESTORE whose source's stand-in has exactly the range
  };
  struct Piece {
    enum class Place : std::uint8_t {
      kOwner,     // `shard` runs it
      kMirrored,  // `shard` runs it, and the coordinator repeats it on stand-ins that later commands look at
      kBorrowed,  // the coordinator, which is `shard`, runs it on borrowed values, and sends the changes
    };
    store::ShardId shard = store::kNoShard;
    Place place = Place::kOwner;
    std::vector<std::string_view> arguments = {};

    void fields(auto& codec) { codec(shard, store::at_most(place, Place::kBorrowed), arguments); }
  };

  Kind kind = Kind::kPieces;
  commands::CommandId command = commands::CommandId::kNone;
  std::uint32_t db = 0;
  std::vector<std::string_view> arguments = {};  // empty if the pieces have all of them
  std::vector<Piece> pieces = {};

  // The coordinator replies first to a step that it decides, and then each piece does, unless the reply is complete.
  [[nodiscard]] bool is_decided() const { return kind != Kind::kPieces; }
  [[nodiscard]] bool pieces_reply() const { return kind <= Kind::kGroupRead; }
  [[nodiscard]] bool borrows() const {
    return kind == Kind::kRangeStore || std::ranges::count(pieces, Piece::Place::kBorrowed, &Piece::place) != 0;
  }
  // Returns the client's command, or the pieces that make it up.
  [[nodiscard]] std::vector<std::vector<std::string_view>> client_commands() const {
    if (!arguments.empty()) return {arguments};
    std::vector<std::vector<std::string_view>> all(pieces.size());
    std::ranges::transform(pieces, all.begin(), &Piece::arguments);
    return all;
  }
  void fields(auto& codec) {
    codec(store::at_most(kind, Kind::kRangeStore),
          store::at_most(command, commands::CommandId{commands::kCommandIdsEnd}), db, arguments, pieces);
  }
  [[nodiscard]] bool well_formed() const { return commands::find_command(command) != nullptr; }
};

// The coordinator's part in a CommitPlan of the mixed form.
struct MixedProgram {
  std::vector<std::string_view> verdicts;  // for each piece of kAssignments on another shard: its error reply, or empty
  std::vector<MixedStep> steps;

  void fields(auto& codec) { codec(verdicts, store::until_end(steps)); }
};

// One thing that a shard does for a committed request of the mixed form.
struct PartStep {
  enum class Kind : std::uint8_t {
    kCommand,  // runs a command, and replies
    kDerived,  // runs a command that the coordinator has already replied for
    kNothing,  // replies with a null array in place of a command that does not run
    kValues,   // stores `values`
  };

  Kind kind = Kind::kCommand;
  commands::CommandId command = commands::CommandId::kNone;
  std::uint32_t db = 0;
  std::vector<std::string_view> arguments = {};
  std::string_view values = {};  // an encoded PartWork of the kind kValues

  [[nodiscard]] bool runs_command() const { return kind <= Kind::kDerived; }
  void fields(auto& codec) {
    codec(store::at_most(kind, Kind::kValues), store::at_most(command, commands::CommandId{commands::kCommandIdsEnd}),
          db, arguments, values);
  }
  [[nodiscard]] bool well_formed() const { return !runs_command() || is_call(command, arguments.size()); }
};

}  // namespace redraft::replica
