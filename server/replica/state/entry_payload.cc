#include "server/replica/state/entry_payload.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/little_endian.h"
#include "base/prefetch.h"
#include "base/varint.h"

namespace redraft::replica {
namespace {

constexpr char kPayloadVersion = 1;
// A payload's memory is fresh, and a write that waits for it holds up all after it. So it is asked for ahead.
constexpr std::size_t kPrefetchedMax = 512;

// Most commands are for database 0, come from the default user and have no details. These four fields are then four
// zero bytes.
constexpr std::size_t kPlainSize = 4;

bool is_plain(const CommandHeader& header) {
  return (header.db | header.user | header.details[0] | header.details[1]) == 0;
}

// Like take_varint, but decodes a number of two to eight bytes without a loop.
[[gnu::always_inline]] inline bool take_wide_varint(std::string_view& from, std::uint64_t& value) {
  // The slow path works on copies, so that `from` and `value` can stay in registers.
  const auto take_slowly = [&] {
    std::string_view rest = from;
    std::uint64_t number = 0;
    const bool taken = take_long_varint(rest, number);
    from = rest;
    value = number;
    return taken;
  };
  if (from.size() < sizeof value) return take_slowly();
  std::uint64_t word = load_little<std::uint64_t>(from.data());
  const std::uint64_t last_bytes = ~word & 0x8080808080808080U;
  if (last_bytes == 0) return take_slowly();
  word &= (last_bytes ^ (last_bytes - 1)) & 0x7f7f7f7f7f7f7f7fU;
  word = (word & 0x007f007f007f007fU) | (word & 0x7f007f007f007f00U) >> 1;
  word = (word & 0x00003fff00003fffU) | (word & 0x3fff00003fff0000U) >> 2;
  value = (word & 0x0fffffffU) | (word >> 32) << 28;
  from.remove_prefix(static_cast<std::size_t>(std::countr_zero(last_bytes)) / 8 + 1);
  return true;
}

// Reads the fields from the database to the details.
bool take_rare_fields(std::string_view& from, CommandHeader& header) {
  std::uint64_t db = 0;
  std::uint64_t user = 0;
  if (!take_varint(from, db) || db > 0xffffffff || !take_varint(from, user) || user > 0xffffffff) return false;
  header.db = static_cast<std::uint32_t>(db);
  header.user = static_cast<std::uint32_t>(user);
  return take_wide_varint(from, header.details[0]) && take_varint(from, header.details[1]);
}

[[gnu::always_inline]] inline std::size_t size_of_arguments(std::span<const std::string_view> arguments) {
  const auto size_of_size = [](std::size_t size) { return size < 0x80 ? std::size_t{1} : varint_size(size); };
  std::size_t size = size_of_size(arguments.size());
  for (const std::string_view argument : arguments) size += size_of_size(argument.size()) + argument.size();
  return size;
}

[[gnu::always_inline]] inline char* put_header(char* to, const CommandHeader& header) {
  to = put_varint(to, static_cast<std::uint64_t>(header.id));
  to = put_varint(to, header.connection);
  to = put_varint(to, header.number);
  if (is_plain(header)) {
    std::memset(to, 0, kPlainSize);
    return to + kPlainSize;
  }
  to = put_varint(to, header.db);
  to = put_varint(to, header.user);
  for (const std::uint64_t detail : header.details) to = put_varint(to, detail);
  return to;
}

[[gnu::always_inline]] inline char* put_arguments(char* to, std::span<const std::string_view> arguments) {
  to = put_varint(to, arguments.size());
  for (const std::string_view argument : arguments) {
    to = put_varint(to, argument.size());
    if (!argument.empty()) std::memcpy(to, argument.data(), argument.size());
    to += argument.size();
  }
  return to;
}

[[gnu::always_inline]] inline bool take_size(std::string_view& from, std::uint64_t& size) {
  if (from.empty() || static_cast<std::uint8_t>(from[0]) >= 0x80) return take_wide_varint(from, size);
  size = static_cast<std::uint8_t>(from[0]);
  from.remove_prefix(1);
  return true;
}

[[gnu::always_inline]] inline bool take_arguments(std::string_view& from, std::vector<std::string_view>& arguments) {
  std::uint64_t count = 0;
  if (!take_size(from, count) || count > from.size()) return false;
  if (arguments.size() != count) arguments.resize(count);
  for (std::string_view& argument : arguments) {
    std::uint64_t size = 0;
    if (!take_size(from, size) || size > from.size()) return false;
    argument = std::string_view(from.data(), size);
    from.remove_prefix(size);
  }
  return true;
}

}  // namespace

std::size_t encoded_size(const CommandHeader& header, std::span<const std::string_view> arguments) {
  std::size_t size =
      varint_size(static_cast<std::uint64_t>(header.id)) + varint_size(header.connection) + varint_size(header.number);
  size += is_plain(header) ? kPlainSize
                           : varint_size(header.db) + varint_size(header.user) + varint_size(header.details[0]) +
                                 varint_size(header.details[1]);
  return size + size_of_arguments(arguments);
}

char* encode_command(char* to, const CommandHeader& header, std::span<const std::string_view> arguments) {
  return put_arguments(put_header(to, header), arguments);
}

void append_header(std::string& to, const CommandHeader& header) {
  char bytes[7 * kVarintMax];
  to.append(bytes, static_cast<std::size_t>(put_header(bytes, header) - bytes));
}

void append_size(std::string& to, std::size_t size) {
  char bytes[kVarintMax];
  to.append(bytes, static_cast<std::size_t>(put_varint(bytes, size) - bytes));
}

void append_command(std::string& to, const CommandHeader& header, std::span<const std::string_view> arguments) {
  const std::size_t begin = to.size();
  to.resize(begin + encoded_size(header, arguments));
  encode_command(to.data() + begin, header, arguments);
}

void PayloadWriter::begin() {
  buffer_ = SharedBytesBuilder(std::max<std::size_t>(last_size_ + last_size_ / 4, 512));
  // Filled in by `finish`, when clock and seed are known.
  std::memset(buffer_.extend(kPayloadHeaderSize), 0, kPayloadHeaderSize);
}

void PayloadWriter::add(const CommandHeader& header, std::span<const std::string_view> arguments, std::size_t size) {
  if (buffer_.empty()) begin();
  char* const to = buffer_.extend(size);
  prefetch(to + size, std::min(2 * size, kPrefetchedMax));
  char* const end = encode_command(to, header, arguments);
  ensure(end == to + size, "a command takes exactly the bytes that were reserved for it");
  ++count_;
}

PayloadWriter PayloadWriter::cut() {
  PayloadWriter next;
  next.last_size_ = buffer_.size();
  return std::exchange(*this, std::move(next));
}

SharedBytes PayloadWriter::finish(const PayloadHeader& header) {
  if (buffer_.empty()) begin();
  char* to = buffer_.data();
  *to++ = kPayloadVersion;
  *to++ = static_cast<char>(header.feature_level);
  store_little(to, header.clock_ms);
  store_little(to + 8, header.seed);
  store_little(to + 16, header.node);
  count_ = 0;
  return buffer_.finish();
}

bool CommandReader::next(CommandHeader& header, std::vector<std::string_view>& arguments) {
  if (rest_.empty() || malformed_) return false;
  std::uint64_t id = 0;
  malformed_ = true;              // until all of it is read
  std::string_view rest = rest_;  // stays in registers, which a member cannot
  if (!take_size(rest, id) || id > 0xffff || !take_wide_varint(rest, header.connection) ||
      !take_wide_varint(rest, header.number)) {
    return false;
  }
  header.id = static_cast<commands::CommandId>(id);
  if (rest.size() >= kPlainSize && load_little<std::uint32_t>(rest.data()) == 0) {
    header.db = header.user = 0;
    header.details = {};
    rest.remove_prefix(kPlainSize);
  } else if (rest.size() >= kPlainSize && load_little<std::uint16_t>(rest.data()) == 0) {  // usually a session's mark
    header.db = header.user = 0;
    rest.remove_prefix(sizeof(std::uint16_t));
    if (!take_wide_varint(rest, header.details[0]) || !take_size(rest, header.details[1])) return false;
  } else {
    std::string_view fields = rest;
    if (!take_rare_fields(fields, header)) return false;
    rest = fields;
  }
  if (!take_arguments(rest, arguments)) return false;
  rest_ = rest;
  malformed_ = false;
  return true;
}

Result<Payload> read_payload(std::string_view bytes) {
  if (bytes.size() < kPayloadHeaderSize)
    return Error{ErrorCode::kCorrupt, "an entry's payload is shorter than its header"};
  if (bytes[0] != kPayloadVersion) return Error{ErrorCode::kUnsupported, "an entry's payload has an unknown version"};
  Payload payload;
  payload.header.feature_level = static_cast<std::uint8_t>(bytes[1]);
  payload.header.clock_ms = load_little<std::uint64_t>(bytes.data() + 2);
  payload.header.seed = load_little<std::uint64_t>(bytes.data() + 10);
  payload.header.node = load_little<std::uint64_t>(bytes.data() + 18);
  payload.commands = bytes.substr(kPayloadHeaderSize);
  return payload;
}

bool begins_with_command(std::string_view bytes, commands::CommandId id) {
  return bytes.size() > kPayloadHeaderSize && bytes[kPayloadHeaderSize] == static_cast<char>(id);
}

}  // namespace redraft::replica
