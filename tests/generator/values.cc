#include "tests/generator/values.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "resp/reply_reader.h"
#include "server/commands/rdb/values.h"
#include "server/scripting/sha1.h"
#include "tests/generator/documents.h"

namespace redraft::generator {
namespace {

constexpr std::size_t kLearnedMax = 32 << 10;
constexpr std::size_t kPayloadTrailer = 10;  // version and checksum

// Returns a Lua script that runs its arguments as commands. Each command is preceded by its number of words.
std::string command_loop(std::string_view call) {
  return "local at, replies = 1, {} while at <= #ARGV do local last = math.min(at + math.max(ARGV[at], 1), #ARGV) "
         "replies[#replies + 1] = redis." +
         std::string(call) + "(unpack(ARGV, at + 1, last)) at = last + 1 end ";
}

const std::vector<std::string>& script_bodies() {
  static const std::vector<std::string> kBodies{
      command_loop("pcall") + "return replies",
      command_loop("call") + "return replies",
      "redis.setresp(3) " + command_loop("pcall") + "return replies",
      "#!lua\n" + command_loop("pcall") + "redis.call('set', 's0', cmsgpack.pack(replies)) return #replies",
      "#!lua flags=no-writes\n" + command_loop("pcall") + "return replies",
      "redis.call('select', 1) " + command_loop("pcall") + "return {replies, redis.call('time'), math.random(100)}",
      "return syntax error",
  };
  return kBodies;
}

std::string library_code(const std::string& library, const std::string& function, bool read_only) {
  return "#!lua name=" + library + "\nredis.register_function{function_name='" + function + "', flags={" +
         (read_only ? "'no-writes'" : "") + "}, callback=function(KEYS, ARGV) " + command_loop("pcall") +
         "return replies end}";
}

}  // namespace

void Values::Recent::add(std::string_view value) {
  if (value.size() > kLearnedMax) return;
  if (values_.size() < kSize) values_.emplace_back();
  values_[added_++ % kSize] = value;
}

std::string Values::Recent::pick(Choices& choices, std::string_view otherwise) const {
  return values_.empty() ? std::string(otherwise) : choices.pick(values_);
}

void Values::learn(const commands::Command& command, std::string_view reply) {
  if (command.name.ends_with("scan") && reply.starts_with("*2")) {
    return cursors_.add(resp::read_reply(reply).reply.elements.front().text);
  }
  if (command.name == "bf.scandump" && reply.starts_with("*2") && reply.size() <= kLearnedMax) {
    const resp::Reply chunk = resp::read_reply(reply).reply;
    const std::int64_t iterator = chunk.elements.front().integer;
    bloom_chunks_[iterator == 1 ? 0 : 1] = {std::to_string(iterator), chunk.elements.back().text};
  }
  Recent* const pool = command.name == "dump"            ? &payloads_
                       : command.name == "function|dump" ? &function_payloads_
                       : command.name == "xadd"          ? &stream_ids_
                       : command.name == "digest"        ? &digests_
                                                         : nullptr;
  if (pool != nullptr && reply.starts_with('$') && !reply.starts_with("$-1")) {
    pool->add(resp::read_reply(reply).reply.text);
  }
}

// Picks one of the family's three keys. The third has the hash tag {t}, so it is in the same hash slot as the third key
// of every other family and the keys of DEBUG POPULATE.
std::string Values::key(Family family) {
  constexpr std::string_view kLetters = "sbplehzgxajfj";
  static_assert(kLetters.size() == kTypedFamilies);
  const char letter = kLetters[static_cast<std::size_t>(family)];
  const std::uint64_t which = choices_.below(8);
  if (which == 7) return std::string("{t}") + letter;
  return {letter, which < 4 ? '0' : '1'};
}

std::string Values::extreme() {
  // clang-format off
  return choices_.pick({
      "0", "-1", "-0", "127", "128", "-129", "255", "4096", "32767", "32768", "-32769",
      "8388608", "2147483647", "2147483648", "-2147483648", "-2147483649", "4294967295", "4294967296",
      "70368744177663", "70368744177664", "9007199254740992", "9007199254740993",
      "9223372036854775", "9223372036854776",
      "4611686018427387903", "4611686018427387904", "-4611686018427387904", "-4611686018427387905",
      "9223372036854775806", "9223372036854775807", "9223372036854775808", "-9223372036854775807",
      "-9223372036854775808", "-9223372036854775809", "18446744073709551615", "18446744073709551616",
      "inf", "-inf", "nan", "1e308", "-1.7976931348623157e308", "5e-324", "1e400", "1e4932", "1e-5000", "0.1",
      "", " 1", "1 ", "+1", "01", "0x10", "1e", "-", "("});
  // clang-format on
}

void Values::begin_bulk() {
  bulk_ = true;
  bulk_prefix_ = choices_.pick({"m", "m", "", "a-member-name-that-is-long-enough-to-fill-a-block-with-few-of-them-"});
  bulk_next_ = choices_.one_in(2) ? choices_.below(600) : 0;
}

std::string Values::number(std::int64_t low, std::int64_t high) {
  return choices_.one_in(16) ? extreme() : std::to_string(choices_.between(low, high));
}

std::string Values::member() {
  if (bulk_) return std::string(bulk_prefix_) + std::to_string(bulk_next_++);
  const std::uint64_t form = choices_.below(128);
  if (form < 72) return {static_cast<char>('a' + form % 3)};
  if (form < 100) return std::to_string(form % 4);
  if (form < 114) return (form % 2 == 0 ? "m" : "") + std::to_string(choices_.below(200));
  if (form < 121) return extreme();
  if (form < 123) return {"\0\xff\r\n", 4};
  // Lengths around the limits of the small encodings, and of a list's chunk or a string's page.
  const std::int64_t size = form < 127 ? 62 + choices_.between(0, 3) * choices_.between(1, 23)
                                       : choices_.between(4060, 4100) * choices_.between(1, 2);
  return std::string(static_cast<std::size_t>(size), 'x');
}

std::string Values::value() {
  if (bulk_) return choices_.pick({"v", "7", "a value of moderate length"});
  if (!choices_.one_in(8)) return member();
  std::string bytes(choices_.below(48), '\0');
  Random random(choices_.below(256));
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

std::string Values::score() {
  if (bulk_) return std::to_string(choices_.below(50));
  if (choices_.one_in(4)) return choices_.pick({"1.5", "-0.25", "0.001", "3.14159265358979", "1e17", "inf", "-inf"});
  return number(-2, 4);
}

std::string Values::score_bound() {
  if (choices_.one_in(3)) return choices_.pick({"-inf", "+inf"});
  return choices_.one_in(4) ? "(" + score() : score();
}

std::string Values::lex_bound() {
  if (choices_.one_in(3)) return choices_.pick({"-", "+"});
  const char* const bracket = choices_.pick({"[", "("});
  return bracket + member();
}

std::string Values::stream_id() {
  if (!choices_.one_in(4)) return stream_ids_.pick(choices_, "0");
  if (!choices_.one_in(8)) return choices_.pick({"0", "0-0", "0-1", "1", "1-1", "2-0", "5-5"});
  std::string id = extreme();
  return choices_.one_in(2) ? id : id + "-" + extreme();
}

std::string Values::new_stream_id() {
  if (choices_.one_in(4)) return stream_id();
  if (choices_.one_in(200)) return "18446744073709551615-1844674407370955161" + std::string(choices_.pick({"4", "5"}));
  const std::string time = std::to_string(clock_ms_ + choices_.between(0, 2));
  return time + choices_.pick({"-*", "-*", "", "-1", "-9", "-18446744073709551615"});
}

// Also chooses the data for a BF.LOADCHUNK, which sometimes has a changed byte.
std::string Values::bloom_iterator() {
  const auto& [iterator, data] = choices_.pick(bloom_chunks_);
  bloom_chunk_ = data;
  if (!data.empty() && choices_.one_in(3)) {
    char& byte = bloom_chunk_[choices_.below(data.size())];
    byte = static_cast<char>(choices_.below(256));
  }
  return choices_.one_in(3) ? number(0, 1) : iterator;
}

// A corrupt payload gets a valid checksum, so that it reaches the decoder.
std::string Values::payload(const Recent& payloads) {
  std::string bytes = payloads.pick(choices_, "");
  if (!corrupt_payloads_ || bytes.size() <= kPayloadTrailer || !choices_.one_in(4)) return bytes;
  const std::uint16_t version = rdb::version_of(bytes);
  bytes.resize(bytes.size() - kPayloadTrailer);
  do {
    char& byte = bytes[choices_.below(bytes.size())];
    byte = static_cast<char>(choices_.one_in(2) ? choices_.between(0, 255) : byte + choices_.between(-2, 2));
  } while (choices_.one_in(3));
  rdb::seal_payload(bytes, version);
  return bytes;
}

std::string Values::make(ValueKind kind) {
  switch (kind) {
    case ValueKind::kArrayBound:
      return choices_.one_in(2) ? choices_.pick({"-", "+"}) : make(ValueKind::kArrayIndex);
    case ValueKind::kArrayElement:
      return choices_.one_in(3) ? score() : value();
    case ValueKind::kArrayIndex:
      if (bulk_ || choices_.one_in(5)) return number(0, choices_.one_in(4) ? 9000 : 600);
      if (!choices_.one_in(12)) return number(0, 12);
      return choices_.pick({"8388608", "9223372036854775808", "18446744073709551613", "18446744073709551614"});
    case ValueKind::kBit:
      return number(0, 1);
    case ValueKind::kBitOffset:
      return number(0, choices_.one_in(16) ? 70000 : 100);
    case ValueKind::kBitfieldOffset:
      return choices_.one_in(3) ? "#" + number(0, 8) : make(ValueKind::kBitOffset);
    case ValueKind::kBitfieldType:
      return choices_.pick({"u1", "i1", "u4", "i5", "u8", "i8", "i16", "u31", "i32", "u63", "i63", "i64", "u64"});
    case ValueKind::kBloomChunk:
      return bloom_chunk_;
    case ValueKind::kBloomIterator:
      return bloom_iterator();
    case ValueKind::kCapacity:
      return number(1, choices_.one_in(4) ? 9000 : 6);
    case ValueKind::kByteOffset:
      return number(0, choices_.one_in(8) ? 9000 : 50);
    case ValueKind::kConsumer:
      return choices_.pick({"c0", "c1", "c2"});
    case ValueKind::kCount:
      return number(0, choices_.one_in(6) ? 300 : 5);
    case ValueKind::kCursor:
      return choices_.one_in(2) ? cursors_.pick(choices_, "0") : number(0, 0);
    case ValueKind::kDatabase:
      return number(0, 2);
    case ValueKind::kDigest:
      return digests_.pick(choices_, "0123456789abcdef");
    case ValueKind::kDistance:
      return number(0, choices_.one_in(2) ? 30000 : 300);
    case ValueKind::kEmpty:
      return {};
    case ValueKind::kErrorRate:
      return choices_.one_in(16) ? extreme() : choices_.pick({"0.01", "0.001", "0.5", "1e-9", "2e-323"});
    case ValueKind::kFloat:
      return score();
    case ValueKind::kFunction:
      return choices_.pick({"fn0", "fn1", "FN0"});
    case ValueKind::kFunctionPayload:
      return function_payloads_.pick(choices_, "");
    case ValueKind::kGroup:
      return choices_.pick({"g0", "g0", "g0", "g1"});
    case ValueKind::kHllSubcommand:
      return choices_.pick({"GETREG", "DECODE", "DECODE", "ENCODING", "ENCODING", "TODENSE", "SIMD"});
    case ValueKind::kHost:
      return "127.0.0.1";
    case ValueKind::kIndex:
      return choices_.one_in(6) ? number(-300, 300) : number(-4, 4);
    case ValueKind::kInteger:
      return choices_.one_in(6) ? extreme() : number(-300, 300);
    case ValueKind::kJson:
      return json_document(choices_);
    case ValueKind::kJsonNumber:
      return score();
    case ValueKind::kJsonPath:
      return json_path(choices_);
    case ValueKind::kJsonSpacing:
      return choices_.pick({"", " ", "\t", "\r\n"});
    case ValueKind::kJsonString:
      return member().insert(0, 1, '"') + '"';
    case ValueKind::kLatitude:
      return choices_.one_in(4) ? choices_.pick({"85.05112878", "-85.05112878", "0", "84.9"}) : number(37, 39);
    case ValueKind::kLexBound:
      return lex_bound();
    case ValueKind::kLibraryCode: {
      const std::string library = make(ValueKind::kLibraryName);
      const std::string function = make(ValueKind::kFunction);
      return library_code(library, function, choices_.one_in(3));
    }
    case ValueKind::kLibraryName:
      return choices_.pick({"lib0", "lib1"});
    case ValueKind::kLongitude:
      return choices_.one_in(4) ? choices_.pick({"180", "-180", "0", "179.9999"}) : number(12, 15);
    case ValueKind::kMember:
      return member();
    case ValueKind::kMilliseconds:
      return number(0, choices_.one_in(3) ? 3000 : 30);
    case ValueKind::kNewStreamId:
      return new_stream_id();
    case ValueKind::kPattern:
      return choices_.pick({"*", "*", "?", "[a-c]*", "[^h]?", "m1*", "*0", "\\a", "{t}*", "*[", "lib*", ""});
    case ValueKind::kPayload:
      return payload(payloads_);
    case ValueKind::kRangeBound:
      if (range_bounds_++ % 2 == 0) range_type_ = choices_.below(3);  // both bounds have the same type
      return range_type_ == 0 ? make(ValueKind::kIndex) : range_type_ == 1 ? score_bound() : lex_bound();
    case ValueKind::kReadStreamId:
      return choices_.one_in(4) ? stream_id() : choices_.pick({">", ">", ">", ">", "0", "$", "+"});
    case ValueKind::kRegex:  // most are glob patterns as well
      return choices_.pick({"*", "?", "[a-c]*", "^[^h]?$", "m1*", "A|b", "^-?\\d+$", "(.)\\1", ".{2,3}", "[", "(", ""});
    case ValueKind::kRestoreTtl:
      return choices_.one_in(2) ? make(choices_.one_in(2) ? ValueKind::kUnixMilliseconds : ValueKind::kMilliseconds)
                                : "0";
    case ValueKind::kScoreBound:
      return score_bound();
    case ValueKind::kScript:
      return choices_.pick(script_bodies());
    case ValueKind::kSeconds:
      return number(0, choices_.one_in(3) ? 1000 : 2);
    case ValueKind::kSha: {
      const scripting::Sha1Hex sha = scripting::sha1_hex(choices_.pick(script_bodies()));
      return {sha.begin(), sha.end()};
    }
    case ValueKind::kSortPattern:
      return choices_.pick({"#", "nosort", "s*", "h*->a", "{t}:*", "*", "h*->"});
    case ValueKind::kStreamBound:
      if (choices_.one_in(2)) return choices_.pick({"-", "+"});
      return choices_.one_in(4) ? "(" + stream_id() : stream_id();
    case ValueKind::kStreamId:
      return stream_id();
    case ValueKind::kTrimThreshold:
      return choices_.one_in(3) ? stream_id() : number(0, choices_.one_in(2) ? 300 : 10);
    case ValueKind::kTypeName:
      return choices_.pick(
          {"string", "list", "set", "hash", "zset", "stream", "array", "ReJSON-RL", "MBbloom--", "none"});
    case ValueKind::kUnixMilliseconds:
      return number(clock_ms_ - 5, clock_ms_ + (choices_.one_in(3) ? 3000 : 30));
    case ValueKind::kUnixSeconds:
      return number(clock_ms_ / 1000, clock_ms_ / 1000 + 3);
    case ValueKind::kValue:
      return value();
    case ValueKind::kKey:
    case ValueKind::kListLength:
    case ValueKind::kScriptCall:
    case ValueKind::kSearchArguments:
      break;
  }
  fail("the generator makes keys, list lengths, script calls and search arguments itself");
}

}  // namespace redraft::generator
