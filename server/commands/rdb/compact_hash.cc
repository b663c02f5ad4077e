#include "server/commands/rdb/compact_hash.h"

#include <span>
#include <string_view>

#include "resp/number.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/rdb/listpack.h"
#include "server/commands/rdb/values.h"

namespace redraft::rdb {
namespace {

enum CompactType : std::uint8_t {
  kPackedWithTemplate = 29,
  kPackedWithId = 30,
  kPlainWithTemplate = 31,
  kPlainWithId = 32,
};
constexpr std::uint64_t kNamesPacked = 0;
constexpr std::uint64_t kNamesPlain = 1;

using Strings = std::vector<std::string>;

Strings read_plain_strings(Reader& from, std::uint64_t count, store::Steps& steps) {
  Strings strings;
  for (std::string scratch; count > 0 && from.spend(commands::kNominalElementBytes); --count) {
    steps.step(strings.emplace_back(from.string(scratch)).size());
  }
  return strings;
}

Strings read_packed_strings(Reader& from, store::Steps& steps) {
  Strings strings;
  std::string blob_scratch;
  std::string scratch;
  ListpackReader listpack(from.string(blob_scratch));
  for (std::string_view element; listpack.next(element, scratch) && from.spend(commands::kNominalElementBytes);) {
    steps.step(strings.emplace_back(element).size());
  }
  from.expect(listpack.ok());
  return strings;
}

Strings read_field_names(Reader& from, store::Steps& steps) {
  const std::uint64_t form = from.length();
  if (form == kNamesPacked) return read_packed_strings(from, steps);
  from.expect(form == kNamesPlain);
  return read_plain_strings(from, from.count(), steps);
}

// Writes a string without compression, which would be wasted because the hash is loaded at once.
void put_uncompressed(std::string& to, const std::string& bytes) {
  put_length(to, bytes.size());
  to += bytes;
}

}  // namespace

bool CompactHashes::is_type(std::uint8_t type) {
  return type >= kPackedWithTemplate && type <= kPlainWithId;
}

void CompactHashes::read_template(Reader& from) {
  store::NoBreather breather;
  store::Steps steps(breather);
  const std::uint64_t id = from.length();
  from.expect(templates_.emplace(id, read_plain_strings(from, from.count(), steps)).second);
}

std::optional<std::string> CompactHashes::read(std::uint8_t type, Reader& from, store::Breather& breather) const {
  store::Steps steps(breather);
  const bool has_template = type == kPackedWithTemplate || type == kPlainWithTemplate;
  const bool packed = type == kPackedWithTemplate || type == kPackedWithId;
  const Strings own_names = has_template ? read_field_names(from, steps) : Strings();
  // A listpack of values starts with the template's id, even if the payload contains the template.
  Strings strings = packed ? read_packed_strings(from, steps) : Strings();
  if (!from.expect(!packed || !strings.empty())) return std::nullopt;

  const Strings* names = &own_names;
  if (!has_template) {
    const std::optional<std::uint64_t> id = packed ? resp::parse_uint64(strings.front()) : from.length();
    const auto found = id ? templates_.find(*id) : templates_.end();
    if (!from.expect(found != templates_.end())) return std::nullopt;
    names = &found->second;
  }
  if (!packed) strings = read_plain_strings(from, names->size(), steps);
  const std::span<const std::string> values = std::span(strings).subspan(packed ? 1 : 0);
  if (!from.expect(values.size() == names->size())) return std::nullopt;

  std::string hash;
  put_length(hash, values.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    put_uncompressed(hash, (*names)[i]);
    put_uncompressed(hash, values[i]);
    steps.step(values[i].size());
  }
  return hash;
}

}  // namespace redraft::rdb
