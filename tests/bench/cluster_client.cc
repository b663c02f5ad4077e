// Closed-loop load on a Redis Cluster, for bench/shards.
//   cluster_client PORT MODE CLIENTS PIPELINE REQUESTS KEYSPACE VALUE_BYTES
// Each client has one connection to each master that it uses, and follows -MOVED. A client sends its next PIPELINE
// commands when all earlier ones are answered. After SIGTERM no more commands are sent. The modes are:
//   set, get              random keys
//   local-set, local-get  random keys of the master at PORT
//   load                  writes each key once
//   mset, mget            one key from each third of the slots
// Prints one line: requests per second, p50, p99 and the maximum of a pipeline's time in ms, and the number of errors.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "resp/reply_reader.h"
#include "server/store/slot.h"

namespace {

using Clock = std::chrono::steady_clock;
using redraft::resp::Reply;
using redraft::resp::ReplyRead;
using redraft::store::kSlotCount;

volatile std::sig_atomic_t stopping = 0;

[[noreturn]] void die(const char* what) {
  std::perror(what);
  std::exit(1);
}

int connect_to(std::uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) die("connect");
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return fd;
}

void write_all(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(fd, bytes.data(), bytes.size());
    if (written <= 0) die("write");
    bytes.remove_prefix(static_cast<std::size_t>(written));
  }
}

void read_some(int fd, std::string& input) {
  std::array<char, 16384> buffer;
  const ssize_t size = read(fd, buffer.data(), buffer.size());
  if (size <= 0) die("read");
  input.append(buffer.data(), static_cast<std::size_t>(size));
}

std::string encode(const std::vector<std::string>& words) {
  std::string bytes = "*" + std::to_string(words.size()) + "\r\n";
  for (const std::string& word : words) bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
  return bytes;
}

class ClusterLoad {
 public:
  struct Options {
    std::uint16_t port;
    std::string mode;
    std::size_t clients;
    std::size_t pipeline;
    std::uint64_t requests;
    std::uint64_t keyspace;
    std::size_t value_bytes;
  };

  explicit ClusterLoad(Options options) : options_(std::move(options)), clients_(options_.clients) { read_slots(); }

  void run() {
    const Clock::time_point begin = Clock::now();
    for (Client& client : clients_) send_pipeline(client);
    std::array<epoll_event, 256> events;
    while (busy_ > 0) {
      const int count = epoll_wait(poll_, events.data(), events.size(), -1);
      for (int i = 0; i < count; ++i) receive(*static_cast<Connection*>(events[static_cast<std::size_t>(i)].data.ptr));
    }
    const double seconds = std::chrono::duration<double>(Clock::now() - begin).count();
    std::ranges::sort(times_ms_);
    std::printf("%.0f %.3f %.3f %.3f %zu\n", static_cast<double>(sent_) / seconds, times_ms_[times_ms_.size() / 2],
                times_ms_[times_ms_.size() * 99 / 100], times_ms_.back(), errors_);
  }

 private:
  struct Client;
  struct Connection {
    Client* client = nullptr;
    int fd = -1;
    std::string input;
    std::string output;
    std::deque<std::string> unanswered;
  };
  struct Client {
    std::map<std::uint16_t, Connection> connections;
    std::size_t unanswered = 0;
    Clock::time_point began;
  };

  void read_slots() {
    const int fd = connect_to(options_.port);
    write_all(fd, encode({"CLUSTER", "SLOTS"}));
    std::string input;
    ReplyRead read;
    for (; read.outcome == ReplyRead::Outcome::kIncomplete; read = redraft::resp::read_reply(input))
      read_some(fd, input);
    close(fd);
    ports_.assign(kSlotCount, options_.port);
    for (const Reply& range : read.reply.elements) {
      std::fill(ports_.begin() + range.elements[0].integer, ports_.begin() + range.elements[1].integer + 1,
                static_cast<std::uint16_t>(range.elements[2].elements[1].integer));
    }
  }

  std::string random_key() { return "key:" + std::to_string(random_.below(options_.keyspace)); }

  std::string local_key() {
    std::string key = random_key();
    while (ports_[redraft::store::slot_of(key)] != options_.port) key = random_key();
    return key;
  }

  std::vector<std::string> next_command() {
    const std::string value(options_.value_bytes, 'v');
    if (options_.mode == "load") return {"SET", "key:" + std::to_string(sent_), value};
    if (options_.mode == "set") return {"SET", random_key(), value};
    if (options_.mode == "get") return {"GET", random_key()};
    if (options_.mode == "local-set") return {"SET", local_key(), value};
    if (options_.mode == "local-get") return {"GET", local_key()};
    std::vector<std::string> words{options_.mode};
    for (std::uint32_t third = 0; third < 3; ++third) {
      std::string key = random_key();
      while (redraft::store::slot_of(key) * 3 / kSlotCount != third) key = random_key();
      words.push_back(key);
      if (options_.mode == "mset") words.push_back(value);
    }
    return words;
  }

  void queue(Client& client, std::uint16_t port, std::string request) {
    Connection& connection = client.connections[port];
    if (connection.fd < 0) {
      connection.client = &client;
      connection.fd = connect_to(port);
      epoll_event event{.events = EPOLLIN, .data = {.ptr = &connection}};
      if (epoll_ctl(poll_, EPOLL_CTL_ADD, connection.fd, &event) != 0) die("epoll_ctl");
    }
    connection.output += request;
    connection.unanswered.push_back(std::move(request));
  }

  static void flush(Client& client) {
    for (auto& [port, connection] : client.connections) write_all(connection.fd, std::exchange(connection.output, {}));
  }

  void send_pipeline(Client& client) {
    for (; client.unanswered < options_.pipeline && sent_ < options_.requests && stopping == 0; ++sent_) {
      const std::vector<std::string> words = next_command();
      queue(client, ports_[redraft::store::slot_of(words[1])], encode(words));
      ++client.unanswered;
    }
    if (client.unanswered > 0) ++busy_;
    client.began = Clock::now();
    flush(client);
  }

  void receive(Connection& connection) {
    Client& client = *connection.client;
    read_some(connection.fd, connection.input);
    std::string_view rest = connection.input;
    for (ReplyRead read; (read = redraft::resp::read_reply(rest)).outcome == ReplyRead::Outcome::kReply;) {
      rest.remove_prefix(read.consumed);
      std::string request = std::move(connection.unanswered.front());
      connection.unanswered.pop_front();
      const std::string& text = read.reply.text;
      const bool is_error = read.reply.type == Reply::Type::kError;
      if (is_error && text.starts_with("MOVED ")) {
        const auto port = static_cast<std::uint16_t>(std::stoul(text.substr(text.rfind(':') + 1)));
        queue(client, ports_[std::stoul(text.substr(6))] = port, std::move(request));
        continue;
      }
      if (is_error) ++errors_;
      --client.unanswered;
    }
    connection.input.erase(0, connection.input.size() - rest.size());
    if (client.unanswered > 0) return flush(client);
    times_ms_.push_back(std::chrono::duration<double, std::milli>(Clock::now() - client.began).count());
    --busy_;
    send_pipeline(client);
  }

  Options options_;
  std::vector<Client> clients_;
  std::vector<std::uint16_t> ports_;  // by slot
  int poll_ = epoll_create1(0);
  redraft::Random random_{1};
  std::uint64_t sent_ = 0;
  std::size_t busy_ = 0;  // the clients that wait for replies
  std::size_t errors_ = 0;
  std::vector<double> times_ms_;
};

}  // namespace

int main(int count, char** words) try {
  if (count != 8) {
    std::fputs("usage: cluster_client PORT MODE CLIENTS PIPELINE REQUESTS KEYSPACE BYTES\n", stderr);
    return 2;
  }
  std::signal(SIGTERM, [](int) { stopping = 1; });
  ClusterLoad({static_cast<std::uint16_t>(std::stoul(words[1])), words[2], std::stoul(words[3]), std::stoul(words[4]),
               std::stoul(words[5]), std::stoul(words[6]), std::stoul(words[7])})
      .run();
} catch (const std::exception& error) {
  std::fprintf(stderr, "cluster_client: %s\n", error.what());
  return 1;
}
