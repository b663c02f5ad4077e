#include "server/proxy/link/links.h"

#include <algorithm>
#include <iterator>

namespace redraft::proxy {

// A change of the identities or of TLS gives new clients a new link. The earlier one ends when its clients have gone.
Link& Links::to(store::ShardId shard, const std::string& address) {
  std::string name = credentials_.unique() + ' ' + std::to_string(host_.settings().tls_version) + ' ' + address;
  if (!address.empty()) name += ' ' + credentials_.identities_for(shard);
  return by_name_.try_emplace(name, host_, credentials_, shard, address, name).first->second;
}

void Links::step() {
  for (auto& [name, link] : by_name_) link.step();
}

void Links::flush() {
  for (auto& [name, link] : by_name_) link.flush();
}

bool Links::has_work() const {
  return std::ranges::any_of(by_name_, [](const auto& entry) { return entry.second.has_work(); });
}

void Links::advance(std::uint64_t election_timeout_ms, bool may_pause, std::size_t extra_credit_max) {
  for (auto entry = by_name_.begin(); entry != by_name_.end();) {
    const bool is_needed = entry->second.advance(election_timeout_ms, may_pause, extra_credit_max / by_name_.size());
    entry = is_needed ? std::next(entry) : by_name_.erase(entry);
  }
}

}  // namespace redraft::proxy
