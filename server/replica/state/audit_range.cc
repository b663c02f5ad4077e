#include "server/replica/state/audit_range.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

namespace redraft::replica {
namespace {

template <class Number>
bool read_number(std::string_view word, Number& number) {
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  return error == std::errc() && end == word.data() + word.size();
}

template <class... Numbers>
bool read_numbers(std::span<const std::string_view> words, Numbers&... numbers) {
  if (words.size() < sizeof...(numbers)) return false;
  std::size_t at = 0;
  return (read_number(words[at++], numbers) && ...);
}

}  // namespace

void AuditRange::append_words(std::vector<std::string>& to) const {
  switch (kind) {
    case Kind::kKeys:
      to.emplace_back("keys");
      for (const store::AuditPlace& place : {from, end}) {
        to.push_back(std::to_string(place.db));
        to.push_back(std::to_string(place.slot));
        to.push_back(std::to_string(place.hash));
      }
      return;
    case Kind::kPart:
      to.insert(to.end(), {"part", std::to_string(db), name, std::to_string(first), std::to_string(count)});
      return;
    case Kind::kRest:
      to.emplace_back("rest");
      return;
  }
}

std::optional<AuditRange> AuditRange::take(std::span<const std::string_view>& words) {
  if (words.empty()) return std::nullopt;
  AuditRange range;
  const std::string_view what = words[0];
  words = words.subspan(1);
  if (what == "keys") {
    range.kind = Kind::kKeys;
    for (store::AuditPlace* place : {&range.from, &range.end}) {
      if (!read_numbers(words, place->db, place->slot, place->hash)) return std::nullopt;
      words = words.subspan(3);
    }
    return range;
  }
  if (what == "part") {
    range.kind = Kind::kPart;
    if (words.size() < 4 || !read_number(words[0], range.db) ||
        !read_numbers(words.subspan(2), range.first, range.count)) {
      return std::nullopt;
    }
    range.name = words[1];
    words = words.subspan(4);
    return range;
  }
  return what == "rest" ? std::optional(range) : std::nullopt;
}

std::string AuditRange::describe() const {
  switch (kind) {
    case Kind::kKeys:
      return fmt::format("the keys of databases {} to {}, slots {} to {}", from.db, end.db, from.slot, end.slot);
    case Kind::kPart:
      return fmt::format("a part of the value of key '{}' in database {}", name.substr(0, 64), db);
    case Kind::kRest:
      break;
  }
  return "the settings, users, scripts and blocked clients";
}

// ---- The verdict

std::vector<std::string> AuditVerdict::words() const {
  std::vector<std::string> words{std::to_string(index), std::to_string(voters)};
  range.append_words(words);
  for (const AuditReport& report : reports) {
    words.insert(words.end(), {std::to_string(report.node), report.voter ? "1" : "0", report.digest});
  }
  return words;
}

std::optional<AuditVerdict> AuditVerdict::read(std::span<const std::string_view> words) {
  AuditVerdict verdict;
  if (!read_numbers(words, verdict.index, verdict.voters)) return std::nullopt;
  words = words.subspan(2);
  std::optional<AuditRange> range = AuditRange::take(words);
  if (!range || words.size() % 3 != 0) return std::nullopt;
  verdict.range = std::move(*range);
  for (; !words.empty(); words = words.subspan(3)) {
    AuditReport& report = verdict.reports.emplace_back();
    if (!read_number(words[0], report.node)) return std::nullopt;
    report.voter = words[1] == "1";
    report.digest = words[2];
  }
  return verdict;
}

std::optional<std::string> AuditVerdict::truth() const {
  std::map<std::string_view, std::uint64_t> votes;
  for (const AuditReport& report : reports) {
    if (report.voter && 2 * ++votes[report.digest] > voters) return report.digest;
  }
  return std::nullopt;
}

AuditVerdict::Outcome AuditVerdict::outcome() const {
  const bool differ = std::ranges::any_of(
      reports, [this](const AuditReport& report) { return report.digest != reports.front().digest; });
  if (truth()) return differ ? Outcome::kMinority : Outcome::kAgreed;
  return differ ? Outcome::kDisputed : Outcome::kTooFew;
}

}  // namespace redraft::replica
