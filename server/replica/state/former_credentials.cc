#include "server/replica/state/former_credentials.h"

#include <algorithm>
#include <set>

#include "base/check.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kFormerNameDigits = 8;
constexpr std::size_t kFormerValueDigits = 16;
constexpr std::size_t kFormerLineSize = kFormerNameDigits + kFormerValueDigits + 1;
constexpr std::size_t kFormerLinesMax = 512;

std::string former_name(std::string_view user) {
  return local::password_hash(user).substr(0, kFormerNameDigits);
}

std::string former_line(std::string_view user, std::string_view value) {
  const std::string digest = local::password_hash(std::string(user).append(" ").append(value));
  return former_name(user) + digest.substr(0, kFormerValueDigits) + '\n';
}

void add_former_line(std::string& record, const std::string& line) {
  if (const std::size_t known = record.find(line); known != std::string::npos) record.erase(known, kFormerLineSize);
  if (record.size() >= kFormerLinesMax * kFormerLineSize) record.erase(0, kFormerLineSize);
  record += line;
  ensure(record.size() <= kFormerLinesMax * kFormerLineSize, "a record of former credentials keeps its limit");
}

// No pattern contains a space, so only a password follows " #".
std::set<std::string_view> password_hashes_in(std::string_view rules) {
  std::set<std::string_view> hashes;
  for (std::size_t at = rules.find(" #"); at != std::string_view::npos; at = rules.find(" #")) {
    rules.remove_prefix(at + 2);
    hashes.insert(rules.substr(0, rules.find(' ')));
  }
  return hashes;
}

}  // namespace

FormerCredentials::FormerCredentials(const store::Store& store)
    : passwords_(store.setting(kFormerPasswords).value_or("")), rules_(store.setting(kFormerUsers).value_or("")) {}

void FormerCredentials::note_passwords(std::string_view user, std::string_view before, std::string_view after) {
  const std::set<std::string_view> kept = password_hashes_in(after);
  std::size_t noted = 0;
  for (const std::string_view hash : password_hashes_in(before)) {
    if (!kept.contains(hash) && ++noted <= kFormerLinesMax) add_former_line(passwords_, former_line(user, hash));
  }
}

void FormerCredentials::note_rules(std::string_view user, std::string_view before, std::string_view after) {
  if (before != after) add_former_line(rules_, former_line(user, before));
}

void FormerCredentials::forget_rules(std::string_view user) {
  const std::string name = former_name(user);
  std::string kept;
  for (std::size_t at = 0; at < rules_.size(); at += kFormerLineSize) {
    if (rules_.compare(at, name.size(), name) != 0) kept.append(rules_, at, kFormerLineSize);
  }
  rules_ = kept;
}

void FormerCredentials::save(store::Store& store) const {
  if (store.setting(kFormerPasswords).value_or("") != passwords_) store.set_setting(kFormerPasswords, passwords_);
  if (store.setting(kFormerUsers).value_or("") != rules_) store.set_setting(kFormerUsers, rules_);
}

bool FormerCredentials::had_password(std::string_view user, std::string_view hash) const {
  return passwords_.contains(former_line(user, hash));
}

bool FormerCredentials::had_rules(std::string_view user, std::string_view rules) const {
  return rules_.contains(former_line(user, rules));
}

}  // namespace redraft::replica
