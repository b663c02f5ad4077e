#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/commands/rdb/reader.h"

// The framing of everything that a Redis module saves: an id, then typed pieces, then an end mark
// (docs/internals/rdb-payloads.md).
namespace redraft::rdb {

struct ModuleId {
  // A name has nine characters of six bits each, and is followed by ten bits of version.
  [[nodiscard]] static ModuleId decode(std::uint64_t number);
  [[nodiscard]] std::uint64_t encode() const;

  std::string name;
  std::uint64_t version = 0;
};

enum class Piece : std::uint8_t { kEnd = 0, kSigned = 1, kUnsigned = 2, kFloat = 3, kDouble = 4, kString = 5 };

// Reads the pieces that follow a module's id. A piece of another type than expected makes `from` fail.
class PieceReader {
 public:
  explicit PieceReader(Reader& from) : from_(from) {}

  // Returns the type of the next piece without consuming it. Returns kEnd once `from` has failed.
  [[nodiscard]] Piece peek() const;
  [[nodiscard]] bool at_integer() const { return peek() == Piece::kSigned || peek() == Piece::kUnsigned; }
  // Reads a signed or an unsigned integer. Redis saves both in two's complement.
  [[nodiscard]] std::uint64_t integer();
  // Reads an integer that counts later pieces, and fails if the input is too short for them.
  [[nodiscard]] std::uint64_t count();
  [[nodiscard]] double number();
  [[nodiscard]] std::string_view string(std::string& scratch);
  // Reads the end mark, and returns whether everything was well-formed.
  [[nodiscard]] bool finish() { return take(Piece::kEnd); }

  bool expect(bool fact) { return from_.expect(fact); }
  [[nodiscard]] bool ok() const { return from_.ok(); }

 private:
  bool take(Piece piece) { return from_.expect(from_.length() == static_cast<std::uint64_t>(piece)); }

  Reader& from_;
};

// Appends a module's value: the constructor writes the value's type and the id.
class PieceWriter {
 public:
  PieceWriter(std::string& to, const ModuleId& id);

  void integer(std::uint64_t value);
  void number(double value);
  void string(std::string_view bytes, store::Breather& breather);
  void finish() { begin(Piece::kEnd); }

 private:
  void begin(Piece piece) { to_.push_back(static_cast<char>(piece)); }

  std::string& to_;
};

}  // namespace redraft::rdb
