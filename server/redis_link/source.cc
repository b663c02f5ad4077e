#include "server/redis_link/source.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "resp/number.h"
#include "resp/request.h"

namespace redraft::redis_link {
namespace {

constexpr std::size_t kReceiveSize = std::size_t{1} << 20;
constexpr std::size_t kLineMax = 4096;
constexpr std::size_t kMarkSize = 40;             // the random marker that ends an RDB file of unknown size
constexpr std::chrono::seconds kReplTimeout{60};  // repl-timeout; a Redis sends a ping every ten seconds
constexpr std::chrono::seconds kAckInterval{1};

}  // namespace

std::string StreamPosition::text() const {
  return replid + " " + std::to_string(offset) + " " + std::to_string(db);
}

std::optional<StreamPosition> StreamPosition::parse(std::string_view text) {
  const std::vector<std::string_view> words = split(text);
  if (words.size() != 3 || words[0].size() != kMarkSize) return std::nullopt;
  const std::optional<std::uint64_t> offset = resp::parse_uint64(words[1]);
  const std::optional<std::uint64_t> db = resp::parse_uint64(words[2]);
  if (!offset || !db) return std::nullopt;
  return StreamPosition{std::string(words[0]), *offset, static_cast<std::uint32_t>(*db)};
}

Status Source::read_more() {
  const std::size_t before = input_.size();
  input_.resize(before + kReceiveSize);
  const Result<std::size_t> got = client_.read(std::span(input_).subspan(before));
  input_.resize(before + (got ? *got : 0));
  last_received_ = Clock::now();
  return got ? Status(Done{}) : Status(got.error());
}

// Skips empty lines, which the source sends as keepalives while it creates the RDB file.
Result<std::string> Source::read_line() {
  for (;;) {
    const std::size_t end = input_.find('\n');
    if (end == std::string::npos && input_.size() > kLineMax) {
      return Error{ErrorCode::kIo,
                   fmt::format("the source is not a Redis: it sent a line of more than {} bytes", kLineMax)};
    }
    if (end == std::string::npos) {
      if (Status read = read_more(); !read) return read.error();
      continue;
    }
    std::string line = input_.substr(0, end);
    input_.erase(0, end + 1);
    if (line.ends_with('\r')) line.pop_back();
    if (!line.empty()) return line;
  }
}

Result<std::string> Source::call(const std::vector<std::string_view>& words) {
  if (Status sent = client_.send(resp::encode_request(words)); !sent) return sent.error();
  return read_line();
}

Status Source::connect() {
  input_.clear();
  error_.clear();
  spool_.reset();
  if (Status connected = client_.connect(options_.address); !connected) return connected;
  if (!options_.password.empty()) {
    std::vector<std::string_view> words{"AUTH", options_.password};
    if (!options_.user.empty()) words.insert(words.begin() + 1, options_.user);
    const Result<std::string> reply = call(words);
    if (!reply) return reply.error();
    if (reply->starts_with("-")) {
      return Error{ErrorCode::kIo,
                   fmt::format("the source refused AUTH (check masteruser and masterauth): {}", reply->substr(1))};
    }
  }
  const Result<std::string> pong = call({"PING"});
  if (!pong) return pong.error();
  if (pong->starts_with("-")) return Error{ErrorCode::kIo, fmt::format("the source refused PING: {}", pong->substr(1))};
  // Ignore error replies to REPLCONF, since old servers refuse options that they do not know. Announce version 9,
  // because Valkey sends hash fields with a TTL only to such replicas. Do not announce a listening-port: a Sentinel
  // would connect to it, take this node for a misconfigured replica, kill its clients and perhaps promote it.
  for (const auto& words : {std::vector<std::string_view>{"REPLCONF", "capa", "eof", "capa", "psync2"},
                            std::vector<std::string_view>{"REPLCONF", "version", "9.0.0"}}) {
    const Result<std::string> reply = call(words);
    if (!reply) return reply.error();
  }
  return Done{};
}

Result<std::string> Source::info(std::string_view section) {
  const Result<std::string> first = call({"INFO", section});
  if (!first) return first.error();
  const std::uint64_t size =
      first->starts_with("$") ? resp::parse_uint64(std::string_view(*first).substr(1)).value_or(0) : 0;
  if (size == 0) return std::string();
  while (input_.size() < size + 2) {
    if (Status read = read_more(); !read) return read.error();
  }
  std::string text = input_.substr(0, size);
  input_.erase(0, size + 2);
  return text;
}

Result<std::map<std::string, std::string>> Source::settings(std::string_view pattern) {
  const Result<std::string> first = call({"CONFIG", "GET", pattern});
  if (!first) return first.error();
  const std::uint64_t count =
      first->starts_with("*") ? resp::parse_uint64(std::string_view(*first).substr(1)).value_or(0) : 0;
  std::map<std::string, std::string> settings;
  std::string name;
  for (std::uint64_t i = 0; i < count; ++i) {
    Result<std::string> text = read_line();  // the length
    if (text) text = *text == "$0" ? Result<std::string>(std::string()) : read_line();
    if (!text) return text.error();
    (i % 2 == 0 ? name : settings[name]) = *text;
  }
  return settings;
}

Result<bool> Source::request_rdb_only() {
  const Result<std::string> reply = call({"REPLCONF", "rdb-only", "1"});
  if (!reply) return reply.error();
  return reply->starts_with("+");
}

Result<bool> Source::psync(std::optional<StreamPosition>& position) {
  const std::string next = position ? std::to_string(position->offset + 1) : "-1";
  const Result<std::string> reply = call({"PSYNC", position ? position->replid : "?", next});
  if (!reply) return reply.error();
  const std::vector<std::string_view> words = split(*reply);
  const std::int64_t offset = words.size() == 3 ? resp::parse_int64(words[2]).value_or(-1) : -1;
  const bool full = offset >= 0 && words[0] == "+FULLRESYNC";
  if (full) {
    position = StreamPosition{std::string(words[1]), static_cast<std::uint64_t>(offset), 0};
  } else if (position && !words.empty() && words[0] == "+CONTINUE") {
    if (words.size() > 1) position->replid = words[1];  // a replica that was promoted has a new id
  } else {
    return Error{ErrorCode::kIo, fmt::format("the source refused PSYNC: {}", reply->substr(1))};
  }
  received_ = position->offset;
  // During a full resync, acknowledge offset 0. The source needs acknowledgements during the load too, but its WAIT
  // must not count this node before the RDB file's data is committed.
  acknowledged_ = full ? 0 : position->offset;
  return full;
}

// The RDB file starts with "$<size>", or with "$EOF:<mark>" and then has the mark again after its last byte. In the
// second case, the source sends nothing more until it gets an acknowledgement.
Result<MappedFile> Source::receive_rdb(const Progress& progress) {
  progress(0, 0);
  const Result<std::string> line = read_line();
  if (!line) return line.error();
  const bool marked = line->starts_with("$EOF:") && line->size() == 5 + kMarkSize;
  const std::string mark = marked ? line->substr(5) : std::string();
  const std::optional<std::uint64_t> size = marked ? 0 : resp::parse_uint64(std::string_view(*line).substr(1));
  if (!size) return Error{ErrorCode::kIo, fmt::format("expected an RDB file from the source, but received: {}", *line)};
  const Result<UniqueFd> file = open_temporary_file(options_.directory);
  if (!file) return file.error();
  std::string tail;
  for (std::uint64_t received = 0;;) {
    const std::size_t part = marked ? input_.size() : std::min<std::uint64_t>(input_.size(), *size - received);
    if (!write_at(file->get(), std::span(input_).first(part), received)) {
      return Error{ErrorCode::kIo, fmt::format("cannot write the temporary RDB file in {}: {}", options_.directory,
                                               std::strerror(errno))};
    }
    received += part;
    if (marked) tail = (tail + input_.substr(part - std::min(part, kMarkSize), part));
    tail.erase(0, tail.size() - std::min(tail.size(), kMarkSize));
    input_.erase(0, part);
    progress(received, *size);
    if (marked ? tail == mark : received == *size) return map_rdb(file->get(), received - mark.size());
    if (Status read = read_more(); !read) return read.error();
  }
}

Result<MappedFile> Source::map_rdb(int file, std::uint64_t size) {
  if (ftruncate(file, static_cast<off_t>(size)) == 0) return MappedFile::map(file, "the temporary RDB file");
  return Error{ErrorCode::kIo, fmt::format("cannot truncate the temporary RDB file: {}", std::strerror(errno))};
}

// ---- The stream

void Source::buffer_stream() {
  if (!client_.connected()) return;
  const Status received = receive_available();
  if (received) return acknowledge(acknowledged_, false);
  // Close the connection after an error, because any further bytes would follow a gap in the stream.
  error_ = received.error().message;
  client_.close();
}

Status Source::receive_available() {
  if (!spool_) {
    Result<Spool> spool = Spool::open(options_.directory);
    if (!spool) return spool.error();
    spool_.emplace(std::move(*spool));
  }
  if (Status appended = spool_->append(input_); !appended) return appended;
  received_ += std::exchange(input_, {}).size();
  std::array<char, std::size_t{64} << 10> buffer;
  // Read a bounded amount, since this function is called again soon.
  for (std::size_t reads = kReceiveSize / buffer.size(); reads > 0; --reads) {
    const Result<std::size_t> got = client_.read_now(buffer);
    if (!got) return got.error();
    if (*got == 0) break;
    last_received_ = Clock::now();
    if (Status appended = spool_->append(std::span(buffer).first(*got)); !appended) return appended;
    received_ += *got;
  }
  if (Clock::now() - last_received_ <= kReplTimeout) return Done{};
  return Error{ErrorCode::kIo,
               fmt::format("timeout: the source has sent nothing for {} seconds", kReplTimeout.count())};
}

Status Source::read_buffered(std::string& to, std::size_t size_max) {
  return spool_ ? spool_->read(to, size_max) : Status(Done{});
}

void Source::acknowledge(std::uint64_t offset, bool now) {
  ensure(offset >= acknowledged_, "an acknowledgement is never taken back");
  ensure(offset <= received_, "only received bytes are acknowledged");
  acknowledged_ = offset;
  if (!client_.connected() || (!now && Clock::now() - last_ack_sent_ < kAckInterval)) return;
  last_ack_sent_ = Clock::now();
  const Status sent = client_.send(resp::encode_request({"REPLCONF", "ACK", std::to_string(offset)}));
  if (!sent) error_ = sent.error().message;
}

}  // namespace redraft::redis_link
