#pragma once

#include <utility>

// Some versions of glibc's strtod and strtold round a few subnormal numbers wrongly: those that have exactly one bit
// more than a normal number can hold (glibc bug 30220). This file makes parsing independent of the version.
namespace redraft::resp {

// Returns the correctly rounded value of `text`, for which strtod has just returned `parsed`.
[[nodiscard]] double correct_subnormal(double parsed, const char* text);

// Calls strtod, and corrects its result unless an UncorrectedSubnormals exists.
[[nodiscard]] double read_double(const char* text, char** end);

// While an object exists, its thread parses numbers as the C library does. Entries before feature level 4 need that.
class UncorrectedSubnormals {
 public:
  UncorrectedSubnormals() : was_active_(std::exchange(active_, true)) {}
  ~UncorrectedSubnormals() { active_ = was_active_; }
  UncorrectedSubnormals(const UncorrectedSubnormals&) = delete;
  UncorrectedSubnormals& operator=(const UncorrectedSubnormals&) = delete;

  [[nodiscard]] static bool active() { return active_; }

 private:
  static inline thread_local bool active_ = false;
  bool was_active_;
};

}  // namespace redraft::resp
