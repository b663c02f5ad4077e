#include "tests/generator/redis_mirror.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/check.h"
#include "resp/number.h"
#include "resp/writer.h"

namespace redraft::generator {
namespace {

constexpr int kRedisTimeoutMs = 120'000;
constexpr int kConnectRetryMs = 10;
constexpr std::string_view kEndMarker = "end of the requests";

Error system_error(const std::string& what) {
  return {ErrorCode::kIo, what + ": " + std::strerror(errno)};
}

void append_words(std::string& to, const Words& words) {
  append_resp(to, std::vector<std::string_view>(words.begin(), words.end()));
}

void flatten(const resp::Reply& reply, Words& to) {
  if (reply.elements.empty()) to.push_back(reply.text);
  for (const resp::Reply& element : reply.elements) flatten(element, to);
}

// Appends the values of the fields in `names` from an XINFO reply to `to`.
void keep_fields(const resp::Reply& map, std::initializer_list<std::string_view> names, Words& to) {
  for (std::size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    if (std::ranges::count(names, map.elements[i].text) > 0) flatten(map.elements[i + 1], to);
  }
}

// Removes from a reply what may differ: the order in hashes and sets, the formatting of scores, and idle times.
Words comparable(const Words& read, const resp::Reply& reply) {
  Words words;
  const std::string& name = read[0];
  const std::vector<resp::Reply>& elements = reply.elements;
  if (name == "hgetall") {
    for (std::size_t i = 0; i + 1 < elements.size(); i += 2)
      words.push_back(elements[i].text + "=" + elements[i + 1].text);
  } else if (name == "zrange") {
    for (std::size_t i = 0; i + 1 < elements.size(); i += 2) {
      std::array<char, resp::kDoubleTextMax> text{};
      const double score = std::strtod(elements[i + 1].text.c_str(), nullptr) + 0.0;  // -0 becomes 0
      words.push_back(elements[i].text + "=" + std::string(text.data(), resp::format_double(score, text.data())));
    }
  } else if (name == "xpending") {
    for (const resp::Reply& entry : elements) {
      words.push_back(entry.elements[0].text + " " + entry.elements[1].text + " " + entry.elements[3].text);
    }
  } else if (name == "xinfo" && read[1] == "stream") {
    keep_fields(reply, {"length", "last-generated-id", "entries-added"}, words);
  } else if (name == "xinfo") {
    for (const resp::Reply& one : elements) keep_fields(one, {"name", "pending", "last-delivered-id"}, words);
  } else {
    flatten(reply, words);
  }
  if (name == "hgetall" || name == "smembers" || name == "keys") std::ranges::sort(words);
  return words;
}

resp::Reply read_node(CheckedNode& node, std::uint32_t db, const Words& words) {
  const Request request{commands::find_command(std::vector<std::string_view>(words.begin(), words.end())), words};
  node.read({request, db, node.store().clock_ms()});
  return resp::read_reply(node.reply()).reply;
}

// Appends to `reads` the commands that together return everything about a key.
void add_reads(std::uint32_t db, const std::string& key, CheckedNode& node, std::vector<Words>& reads) {
  const std::string type = read_node(node, db, {"type", key}).text;
  reads.push_back({"type", key});
  reads.push_back({"pexpiretime", key});
  if (type == "string") reads.push_back({"get", key});
  if (type == "list") reads.push_back({"lrange", key, "0", "-1"});
  if (type == "set") reads.push_back({"smembers", key});
  if (type == "hash") reads.push_back({"hgetall", key});
  if (type == "zset") reads.push_back({"zrange", key, "0", "-1", "withscores"});
  if (type != "stream") return;
  reads.push_back({"xrange", key, "-", "+"});
  reads.push_back({"xinfo", "stream", key});
  reads.push_back({"xinfo", "groups", key});
  for (const resp::Reply& group : read_node(node, db, reads.back()).elements) {
    reads.push_back({"xinfo", "consumers", key, group.elements[1].text});
    reads.push_back({"xpending", key, group.elements[1].text, "-", "+", "1000000"});
  }
}

std::string quote_some(const Words& words, std::size_t first) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  first -= std::min<std::size_t>(first, 2);
  return quote_words(std::span(views).subspan(first, std::min<std::size_t>(views.size() - first, 10)));
}

}  // namespace

void append_resp(std::string& to, std::span<const std::string_view> words) {
  resp::Writer writer(to, resp::Writer::Protocol::kResp2);
  writer.array(words.size());
  for (const std::string_view word : words) writer.bulk(word);
}

Result<std::unique_ptr<RedisMirror>> RedisMirror::start(const std::string& program) {
  std::unique_ptr<RedisMirror> mirror(new RedisMirror);
  std::string directory = std::filesystem::temp_directory_path() / "redraft-mirror-XXXXXX";
  if (mkdtemp(directory.data()) == nullptr) return system_error("cannot create " + directory);
  mirror->directory_ = directory;
  const std::string path = directory + "/socket";

  mirror->process_ = fork();
  if (mirror->process_ < 0) return system_error("cannot start " + program);
  if (mirror->process_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);  // a broken invariant aborts the parent
    execlp(program.c_str(), program.c_str(), "--port", "0", "--unixsocket", path.c_str(), "--dir", directory.c_str(),
           "--logfile", "/dev/null", "--save", "", nullptr);
    _exit(127);
  }
  for (int* const socket : {&mirror->stream_socket_, &mirror->read_socket_}) {
    if (Status connected = mirror->connect_to(path, *socket); !connected) return connected.error();
  }
  // Remove the temporary directory now, so that nothing is left behind if this process aborts later.
  std::filesystem::remove_all(std::exchange(mirror->directory_, {}));
  return mirror;
}

Status RedisMirror::connect_to(const std::string& path, int& socket) const {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  socket = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return system_error("cannot create a socket");
  for (int waited_ms = 0; waited_ms < kRedisTimeoutMs; waited_ms += kConnectRetryMs) {
    if (connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return Done{};
    siginfo_t exited{};
    if (waitid(P_PID, process_, &exited, WEXITED | WNOHANG | WNOWAIT) != 0 || exited.si_pid != 0) {
      return Error{ErrorCode::kIo, "redis-server is not installed, or exited at start"};
    }
    poll(nullptr, 0, kConnectRetryMs);
  }
  return Error{ErrorCode::kIo, "redis-server does not accept connections at " + path};
}

RedisMirror::~RedisMirror() {
  for (const int socket : {stream_socket_, read_socket_}) {
    if (socket >= 0) ::close(socket);
  }
  if (process_ > 0) {
    kill(process_, SIGKILL);
    waitpid(process_, nullptr, 0);
  }
  if (!directory_.empty()) std::filesystem::remove_all(directory_);
}

// Redis buffers any number of replies, so all requests can be written before the first reply is read.
std::vector<resp::Reply> RedisMirror::exchange(int socket, std::string_view requests) const {
  std::string output(requests);
  append_words(output, {"echo", std::string(kEndMarker)});
  for (std::string_view rest = output; !rest.empty();) {
    const ssize_t sent = send(socket, rest.data(), rest.size(), MSG_NOSIGNAL);
    ensure(sent > 0, "redis-server accepts the replication stream without crashing");
    rest.remove_prefix(static_cast<std::size_t>(sent));
  }
  std::string input;
  const std::string end = std::string(kEndMarker) + "\r\n";
  std::array<char, 65536> buffer;
  while (!input.ends_with(end)) {
    pollfd readable{socket, POLLIN, 0};
    const ssize_t size = poll(&readable, 1, kRedisTimeoutMs) == 1 ? recv(socket, buffer.data(), buffer.size(), 0) : -1;
    ensure(size > 0, "redis-server answers the replication stream without crashing");
    input.append(buffer.data(), static_cast<std::size_t>(size));
  }
  std::vector<resp::Reply> replies;
  for (std::string_view rest = input; !rest.empty();) {
    resp::ReplyRead read = resp::read_reply(rest);
    ensure(read.outcome == resp::ReplyRead::Outcome::kReply, "redis-server sends valid replies");
    rest.remove_prefix(read.consumed);
    replies.push_back(std::move(read.reply));
  }
  replies.pop_back();
  return replies;
}

void RedisMirror::reset() {
  stream_.clear();
  last_error_.clear();
  append_words(stream_, {"flushall"});
  append_words(stream_, {"function", "flush"});
}

std::string RedisMirror::compare_replies(std::uint32_t db, const std::vector<Words>& reads, CheckedNode& node) const {
  std::string requests;
  append_words(requests, {"select", std::to_string(db)});
  for (const Words& read : reads) append_words(requests, read);
  const std::vector<resp::Reply> replies = exchange(read_socket_, requests);
  for (std::size_t i = 0; i < reads.size(); ++i) {
    const Words ours = comparable(reads[i], read_node(node, db, reads[i]));
    const Words theirs = comparable(reads[i], replies[i + 1]);
    if (ours == theirs) continue;
    const auto at = static_cast<std::size_t>(std::ranges::mismatch(ours, theirs).in1 - ours.begin());
    return "the replication stream builds other data in Redis: " + quote_some(reads[i], 0) + " in database " +
           std::to_string(db) + "\n  node:  " + quote_some(ours, at) + "\n  Redis: " + quote_some(theirs, at) +
           "\n  last error from Redis: " + last_error_;
  }
  return {};
}

std::string RedisMirror::compare(std::uint32_t databases, CheckedNode& node) {
  for (const resp::Reply& reply : exchange(stream_socket_, std::exchange(stream_, {}))) {
    if (reply.type == resp::Reply::Type::kError) last_error_ = reply.text;
    for (const resp::Reply& queued : reply.elements) {
      if (queued.type == resp::Reply::Type::kError) last_error_ = queued.text;
    }
  }
  for (std::uint32_t db = 0; db < databases; ++db) {
    std::vector<Words> reads{{"keys", "*"}};
    for (const resp::Reply& key : read_node(node, db, reads.front()).elements) add_reads(db, key.text, node, reads);
    if (std::string difference = compare_replies(db, reads, node); !difference.empty()) return difference;
  }
  return {};
}

}  // namespace redraft::generator
