#include "server/commands/rdb/module_data.h"

#include <bit>

#include "base/little_endian.h"
#include "server/commands/rdb/skip.h"
#include "server/commands/rdb/values.h"

namespace redraft::rdb {
namespace {

constexpr std::string_view kModuleNameLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
constexpr int kModuleVersionBits = 10;

}  // namespace

ModuleId ModuleId::decode(std::uint64_t number) {
  ModuleId id{{}, number % (1 << kModuleVersionBits)};
  for (int shift = 58; shift >= kModuleVersionBits; shift -= 6) id.name += kModuleNameLetters[number >> shift & 63];
  return id;
}

std::uint64_t ModuleId::encode() const {
  std::uint64_t number = 0;
  for (const char letter : name) number = number << 6 | kModuleNameLetters.find(letter);
  return number << kModuleVersionBits | version;
}

Piece PieceReader::peek() const {
  return from_.at_end() ? Piece::kEnd : static_cast<Piece>(from_.rest().front());
}

std::uint64_t PieceReader::integer() {
  take(peek() == Piece::kSigned ? Piece::kSigned : Piece::kUnsigned);
  return from_.length();
}

std::uint64_t PieceReader::count() {
  const std::uint64_t value = integer();
  return expect(value <= from_.rest().size() / 2) ? value : 0;
}

double PieceReader::number() {
  take(Piece::kDouble);
  return from_.binary_double();
}

std::string_view PieceReader::string(std::string& scratch) {
  take(Piece::kString);
  return from_.string(scratch);
}

PieceWriter::PieceWriter(std::string& to, const ModuleId& id) : to_(to) {
  to_.push_back(static_cast<char>(kModule2));
  put_length(to_, id.encode());
}

void PieceWriter::integer(std::uint64_t value) {
  begin(Piece::kUnsigned);
  put_length(to_, value);
}

void PieceWriter::number(double value) {
  begin(Piece::kDouble);
  append_little(to_, std::bit_cast<std::uint64_t>(value));
}

void PieceWriter::string(std::string_view bytes, store::Breather& breather) {
  begin(Piece::kString);
  put_string(to_, bytes, &breather);
}

}  // namespace redraft::rdb
