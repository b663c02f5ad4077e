// The part of Store that only search indexes use.

#include "server/store/store.h"

namespace redraft::store {
namespace {

std::string search_setting_name(std::string_view record) {
  return std::string(Store::kSearchRecord).append(record);
}

}  // namespace

const Key* Store::peek(std::uint32_t db, std::string_view name) const {
  const Place found = place(db, name);
  return found ? found.key() : nullptr;
}

std::optional<std::string_view> Store::search_record(std::string_view name) const {
  const auto found = settings_.find(search_setting_name(name));
  if (found == settings_.end()) return std::nullopt;
  return found->second;
}

void Store::for_each_search_record(std::string_view prefix,
                                   const std::function<void(std::string_view, std::string_view)>& visit) const {
  const std::string first = search_setting_name(prefix);
  for (auto at = settings_.lower_bound(first); at != settings_.end() && at->first.starts_with(first); ++at) {
    visit(std::string_view(at->first).substr(kSearchRecord.size()), at->second);
  }
}

void Store::set_search_record(std::string_view name, std::optional<std::string_view> value) {
  if (shared_.journal != nullptr) shared_.journal->save_search_record(name);
  ++search_record_changes_;
  if (value) {
    settings_.insert_or_assign(search_setting_name(name), std::string(*value));
  } else {
    settings_.erase(search_setting_name(name));
  }
}

void Store::peek_slot(std::uint32_t db, std::uint32_t slot, std::uint64_t& cursor,
                      const std::function<void(const Key&)>& visit) const {
  KeyTrie::Leaf* const leaf = std::as_const(*databases_[db]).slot(slot).leaf_from(cursor, cursor);
  if (leaf == nullptr) cursor = 0;
  for (std::uint32_t i = 0; leaf != nullptr && i < leaf->count; ++i) visit(*leaf->items()[i]);
}

}  // namespace redraft::store
