#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace redraft::replica {

// The id that CLIENT ONCE has given to a connection's next command or transaction. In all methods, `request` is the
// sequence number, on that connection, of the request being dispatched.
class IdempotencyKey {
 public:
  // A placeholder for an id that CLIENT ONCE refused. It keeps the following command from running without an id.
  static constexpr std::string_view kRefused = "refused";

  [[nodiscard]] bool empty() const { return id_.empty(); }
  [[nodiscard]] std::string_view id() const { return id_; }
  [[nodiscard]] bool refused() const { return id_ == kRefused; }
  // Returns true if CLIENT ONCE was answered with a redirect.
  [[nodiscard]] bool redirected() const { return redirected_; }

  void set(std::string_view id, std::uint64_t request) {
    id_ = id;
    request_ = request;
    redirected_ = false;
  }
  void refuse(std::uint64_t request) { set(kRefused, request); }
  void set_redirected(bool redirected) { redirected_ = redirected; }
  // Clears the id after the command that it covers. Keeps it after CLIENT ONCE itself.
  void expire(std::uint64_t request) {
    if (request != request_) id_.clear();
  }

 private:
  std::string id_;
  std::uint64_t request_ = 0;  // the number of the CLIENT ONCE request
  bool redirected_ = false;
};

}  // namespace redraft::replica
