#include "server/replica/group/ticket_key.h"

#include <array>
#include <sstream>
#include <utility>

#include "base/hex.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/password_hash.h"

// The record is the SHA-256 of the key, followed by the encrypted key for each secret. All words have 64 hex digits.

namespace redraft::replica {
namespace {

// Encrypts or decrypts. The key's hash is the nonce of the key stream.
std::string mask_key(std::string key, std::string_view secret, const std::string& hash) {
  const std::string stream = proxy_signature(secret, "key " + hash);
  key.resize(stream.size());
  for (std::size_t i = 0; i < key.size(); ++i) {
    key[i] = kHexDigits[(kHexDigits.find(key[i]) ^ kHexDigits.find(stream[i])) % kHexDigits.size()];
  }
  return key;
}

}  // namespace

void TicketKey::adopt(const store::Store& store) {
  Secrets secrets = Secrets::of(settings_, "cluster-secret");
  std::string record = store.setting(kTicketKey).value_or("");
  if (secrets == secrets_ && record == record_) return;
  secrets_ = std::move(secrets);
  record_ = std::move(record);
  updated_term_ = 0;
  std::istringstream words(record_);
  std::string hash;
  words >> hash;
  // A node that has decrypted the key keeps it when its secret changes.
  if (local::password_hash(key_) != hash) key_.clear();
  for (std::string encrypted; words >> encrypted;) {
    for (const std::string_view secret : secrets_.all()) {
      std::string key = mask_key(encrypted, secret, hash);
      if (local::password_hash(key) == hash) key_ = std::move(key);
    }
  }
  is_stored_ = !key_.empty() && encrypt(key_) == record_;
}

std::optional<std::string> TicketKey::take_update(std::uint64_t term) {
  if (is_stored_ || std::exchange(updated_term_, term) == term) return std::nullopt;
  secrets_ = Secrets::of(settings_, "cluster-secret");
  if (!key_.empty()) return encrypt(key_);
  std::array<char, 32> bytes{};
  host_.random_bytes(bytes);
  return encrypt(to_hex(bytes));
}

std::string TicketKey::encrypt(const std::string& key) const {
  const std::string hash = local::password_hash(key);
  std::string record = hash;
  for (const std::string_view secret : secrets_.all()) record += ' ' + mask_key(key, secret, hash);
  return record;
}

}  // namespace redraft::replica
