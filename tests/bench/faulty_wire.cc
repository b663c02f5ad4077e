// Carries the IP packets between the hosts of tests/system/degraded/hosts.py, and delays or drops them.
//   faulty_wire HOSTS
// It creates the TUN devices wire1 to wireHOSTS, prints a line, and routes by the last byte of an IPv4 address. Each
// line of its input sets the fault of one direction, and is answered with a line:
//   FROM TO DELAY_MICROSECONDS LOSS_PERCENT SIZE_MAX PORT
// A PORT other than 0 limits the fault to the TCP packets from or to that port. The program ends with its input.
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <iostream>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/unique_fd.h"

namespace {

using Clock = std::chrono::steady_clock;

struct Fault {
  std::int64_t delay_us = 0;
  std::uint64_t loss_percent = 0;
  std::size_t size_max = SIZE_MAX;
  std::size_t port = 0;
};

class Wire {
 public:
  [[nodiscard]] bool add_host() {
    ifreq request{};
    request.ifr_flags = IFF_TUN | IFF_NO_PI;
    ("wire" + std::to_string(devices_.size() + 1)).copy(request.ifr_name, IFNAMSIZ - 1);
    const int fd = devices_.emplace_back(open("/dev/net/tun", O_RDWR | O_NONBLOCK)).get();
    watched_.push_back({fd, POLLIN, 0});
    return ioctl(fd, TUNSETIFF, &request) == 0;
  }

  // Returns false at the end of the input.
  [[nodiscard]] bool step() {
    const auto wait = delayed_.empty() ? std::chrono::nanoseconds(999'000'000) : delayed_.begin()->first - Clock::now();
    const timespec timeout{0, std::clamp<long>(wait.count(), 0, 999'000'000)};
    ppoll(watched_.data(), watched_.size(), &timeout, nullptr);
    for (; !delayed_.empty() && delayed_.begin()->first <= Clock::now(); delayed_.erase(delayed_.begin())) {
      deliver(delayed_.begin()->second);
    }
    for (std::size_t host = 1; host < watched_.size(); ++host) {
      if (watched_[host].revents != 0) receive(host);
    }
    return watched_[0].revents == 0 || read_fault();
  }

 private:
  static constexpr std::size_t kDestinationByte = 19;
  static constexpr std::size_t kSourcePort = 20;
  static constexpr std::size_t kDestinationPort = 22;

  static std::size_t byte_at(std::string_view packet, std::size_t at) { return static_cast<std::uint8_t>(packet[at]); }
  static std::size_t port_at(std::string_view packet, std::size_t at) {
    return byte_at(packet, at) << 8 | byte_at(packet, at + 1);
  }

  bool read_fault() {
    std::pair<std::size_t, std::size_t> path;
    Fault fault;
    std::cin >> path.first >> path.second >> fault.delay_us >> fault.loss_percent >> fault.size_max >> fault.port;
    faults_[path] = fault;
    std::cout << '\n' << std::flush;
    return std::cin.good();
  }

  void receive(std::size_t from) {
    for (ssize_t size = 0; (size = read(watched_[from].fd, buffer_.data(), buffer_.size())) > 0;) {
      const std::string_view packet(buffer_.data(), static_cast<std::size_t>(size));
      if (packet.size() < kDestinationPort + 2 || byte_at(packet, 0) != 0x45) continue;  // IPv4 without options
      Fault fault = faults_[{from, byte_at(packet, kDestinationByte)}];
      const bool is_other_port =
          fault.port != port_at(packet, kSourcePort) && fault.port != port_at(packet, kDestinationPort);
      if (fault.port != 0 && is_other_port) fault = {};
      if (packet.size() > fault.size_max || redraft::mix(++packets_) % 100 < fault.loss_percent) continue;
      if (fault.delay_us == 0) deliver(packet);
      if (fault.delay_us != 0) delayed_.emplace(Clock::now() + std::chrono::microseconds(fault.delay_us), packet);
    }
  }

  void deliver(std::string_view packet) {
    const std::size_t to = byte_at(packet, kDestinationByte);
    if (to == 0 || to >= watched_.size()) return;
    const bool is_sent = write(watched_[to].fd, packet.data(), packet.size()) >= 0;
    const bool is_host_down = errno == EIO || errno == EBADFD;
    if (!is_sent && !is_host_down) std::perror("faulty_wire: cannot write");
  }

  std::vector<redraft::UniqueFd> devices_;
  std::vector<pollfd> watched_{{STDIN_FILENO, POLLIN, 0}};  // and then by host
  std::map<std::pair<std::size_t, std::size_t>, Fault> faults_;
  std::multimap<Clock::time_point, std::string> delayed_;
  std::array<char, 65536> buffer_{};
  std::uint64_t packets_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("usage: faulty_wire HOSTS\n", stderr);
    return 2;
  }
  Wire wire;
  for (int left = std::stoi(argv[1]); left > 0; --left) {
    if (wire.add_host()) continue;
    std::perror("faulty_wire: cannot create a TUN device");
    return 1;
  }
  std::cout << '\n' << std::flush;
  while (wire.step()) {
  }
}
