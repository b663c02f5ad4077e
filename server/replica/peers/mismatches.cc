#include "server/replica/peers/mismatches.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/plain_text.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kMismatchKept_us = 6'000'000;  // longer than a route takes to try the members of a shard
constexpr std::size_t kMismatchesMax = 64;

}  // namespace

std::string Mismatches::Mismatch::text() const {
  const std::string expected = shard == 0 ? "" : fmt::format(", which should be a member of shard {},", shard);
  return plain_text(fmt::format("The node at {}{} {}", address, expected, reason));
}

void Mismatches::note(Mismatch mismatch) {
  mismatch.seen_us = host_.monotonic_us();
  const auto known = std::ranges::find_if(
      all_, [&](const Mismatch& one) { return one.shard == mismatch.shard && one.address == mismatch.address; });
  if (known != all_.end()) {
    *known = std::move(mismatch);
  } else if (all_.size() < kMismatchesMax) {
    const std::string_view advice =
        mismatch.reason == kBelowFloor
            ? ""
            : ". Check whether its data directory was emptied or replaced, or its address was given to another node";
    host_.log(LogLevel::kWarning, fmt::format("Identity mismatch: {}{}", mismatch.text(), advice));
    all_.push_back(std::move(mismatch));
    has_news_ = true;
  }
}

void Mismatches::expire(const std::function<bool(const Mismatch&)>& is_obsolete) {
  const std::uint64_t now_us = host_.monotonic_us();
  std::erase_if(all_,
                [&](const Mismatch& one) { return now_us >= one.seen_us + kMismatchKept_us || is_obsolete(one); });
}

bool Mismatches::contains(std::uint32_t shard, std::string_view host, std::uint16_t port) const {
  return std::ranges::any_of(
      all_, [&](const Mismatch& one) { return one.shard == shard && one.address == host_and_port(host, port); });
}

}  // namespace redraft::replica
