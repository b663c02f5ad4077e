#include "server/search/index/index_data.h"

#include <algorithm>

#include "base/check.h"
#include "base/out_of_memory.h"
#include "server/search/syntax.h"
#include "server/store/store.h"

namespace redraft::search {
namespace {

constexpr std::size_t kNameEntryBytes = 16;
constexpr std::size_t kTimeEntryBytes = 64;

// Returns true if the time has passed for every future read too.
bool has_passed_for_good(const store::Store& store, std::uint64_t time_ms) {
  return !store.follows() && time_ms <= store.expired_until_ms();
}

// Sets the state and the span of clocks for which the key looks as it does now.
void set_validity(Document& header, const store::Store& store, const store::Key& key, store::Breather& breather) {
  if (store.has_passed(key.deadline_ms())) {
    header.state = Document::State::kExpired;
    header.valid_from_ms = key.deadline_ms();
  } else {
    store::Steps steps(breather);
    header.valid_until_ms = store::Store::next_change_ms(key, store.follows() ? 0 : store.expired_until_ms());
    while (store.has_passed(header.valid_until_ms)) {
      steps.step();
      header.valid_from_ms = header.valid_until_ms;
      header.valid_until_ms = store::Store::next_change_ms(key, header.valid_from_ms);
    }
    if (store.has_expired(key)) header.state = Document::State::kExpired;  // all its fields have expired
  }
  if (has_passed_for_good(store, header.valid_from_ms)) header.valid_from_ms = 0;
}

KeyRules rules_of(const Definition& definition) {
  Result<KeyRules> rules = KeyRules::make(definition);
  ensure(rules.ok(), "the rules of an index were checked by parse_create");
  return *std::move(rules);
}

}  // namespace

IndexData::IndexData(Definition definition, store::Breather& breather)
    : definition_(std::move(definition)),
      breather_(breather),
      fields_(definition_, seed_, breather),
      rules_(rules_of(definition_)) {}

IndexData::~IndexData() {
  while (!free_some(~std::size_t{0})) {
  }
}

const Document* IndexData::find(std::string_view name) const {
  return by_name_.find(hash_text(seed_, name), name);
}

std::size_t IndexData::document_memory() const {
  return document_bytes_ + documents_.memory() + (by_valid_from_.size() + by_valid_until_.size()) * kTimeEntryBytes;
}

void IndexData::update(const store::Store& store, std::string_view name, const store::Key* key) {
  // A scan may call this, and may otherwise recover from a failed allocation. Half an update would corrupt the index.
  const OnOutOfMemory no_recovery(OnOutOfMemory::kAbort);
  if (by_name_.empty()) seed_ = store.hash_seed();
  // The new document is added before the old one is removed, so that the terms which both have stay allocated.
  Document* added = key != nullptr && key->type() == definition_.type ? describe(store, *key) : nullptr;
  if (added != nullptr) enter(added);
  const std::uint32_t hash = hash_text(seed_, name);
  if (Document* old = by_name_.find(hash, name)) {
    added != nullptr ? by_name_.replace(*old, *added) : by_name_.erase(*old);
    retire(old);
  } else if (added != nullptr) {
    added->hash = hash;
    by_name_.insert(*added);
  }
}

// Returns null for a key that has expired for good, or that fails the FILTER until it is written again.
Document* IndexData::describe(const store::Store& store, const store::Key& key) {
  Document header;
  if (key.has_deadline() || key.fields_expire()) set_validity(header, store, key, breather_);
  if (header.state == Document::State::kExpired && header.valid_from_ms == 0) return nullptr;
  if (header.state == Document::State::kIndexed) {
    const KeyRules::Verdict verdict = rules_.test(key, breather_);
    if (verdict == KeyRules::Verdict::kFails) {
      if (!key.fields_expire()) return nullptr;
      header.state = Document::State::kFiltered;
    } else if (verdict == KeyRules::Verdict::kTooCostly) {
      last_failure_ = {std::string(key.name().substr(0, 1024)), "Too much work for the FILTER"};
      header.state = Document::State::kFailed;
    }
  }
  header.id = next_id_++;
  if (header.state == Document::State::kIndexed) {
    std::string failure;
    Document* document =
        fields_.add(header, key, rules_.score(key, breather_), rules_.language(key, breather_), failure);
    if (failure.empty()) return document;
    fields_.remove(*document, documents_);
    Document::destroy(document);
    last_failure_ = {std::string(key.name().substr(0, 1024)), std::move(failure)};
    header.state = Document::State::kFailed;
    header.id = next_id_++;  // posting lists may still have the other id, which must stay dead
  }
  return Document::make(header, key.name(), {}, {});
}

void IndexData::enter(Document* document) {
  documents_.insert(document);
  document_bytes_ += document->memory() + kNameEntryBytes;
  if (document->state == Document::State::kIndexed) ++counts_.indexed;
  if (document->state == Document::State::kFailed) ++counts_.failed;
  counts_.length += document->length;
  if (const std::uint64_t from = document->valid_from_ms; from != 0) {
    by_valid_from_.emplace_hint(by_valid_from_.end(), std::pair(from, document->id), document);
  }
  if (const std::uint64_t until = document->valid_until_ms; until != 0) {
    by_valid_until_.emplace_hint(by_valid_until_.end(), std::pair(until, document->id), document);
  }
  if (!logs_.empty()) log_change(*document, false);
}

void IndexData::retire(Document* document) {
  if (!logs_.empty()) log_change(*document, true);
  documents_.erase(document->id);
  document_bytes_ -= document->memory() + kNameEntryBytes;
  if (document->state == Document::State::kIndexed) --counts_.indexed;
  if (document->state == Document::State::kFailed) --counts_.failed;
  counts_.length -= document->length;
  if (document->valid_from_ms != 0) by_valid_from_.erase({document->valid_from_ms, document->id});
  if (document->valid_until_ms != 0) by_valid_until_.erase({document->valid_until_ms, document->id});
  fields_.remove(*document, documents_);
  Document::destroy(document);
}

void IndexData::log_change(const Document& document, bool removed) {
  std::erase_if(logs_, [](const auto& log) { return log.use_count() == 1; });
  if (document.state != Document::State::kIndexed) return;
  for (const std::shared_ptr<ChangeLog>& log : logs_) {
    if (removed && document.id < log->removed_below) log->removed.push_back(document.id);
    if (!log->tag_field) continue;
    store::Steps steps(breather_);
    for (const Cell& cell : document.cells(*log->tag_field)) {
      steps.step(cell.term->size);
      if (cell.term->postings.size() == 1) log->tags.emplace_back(cell.term->text());
    }
  }
}

std::shared_ptr<ChangeLog> IndexData::open_log() {
  std::erase_if(logs_, [](const auto& log) { return log.use_count() == 1; });
  return logs_.emplace_back(std::make_shared<ChangeLog>());
}

bool IndexData::follow_clock(const store::Store& store, std::size_t& steps, DocumentId seen_id) {
  // Keys may expire as fast as they are written, so each write since the previous slice pays for one update here.
  std::uint64_t prepaid = seen_id == 0 ? 0 : next_id_ - seen_id;
  for (bool is_first = true;; is_first = false) {
    const Document* invalid = nullptr;
    if (!by_valid_until_.empty() && store.has_passed(by_valid_until_.begin()->first.first)) {
      invalid = by_valid_until_.begin()->second;
    } else if (!by_valid_from_.empty() && !store.has_passed(by_valid_from_.rbegin()->first.first)) {
      // The call of has_passed also tells the store if the read depends on an expiry that is not committed yet.
      invalid = by_valid_from_.rbegin()->second;
    } else {
      return true;
    }
    if (prepaid > 0) {
      --prepaid;
    } else if (steps == 0 && !is_first) {
      return false;
    } else {
      charge_steps(
          steps, 20 + 4 * (invalid->cell_count() + std::min<std::size_t>(invalid->length, 8 * invalid->cell_count())));
    }
    const std::string name(invalid->name());
    update(store, name, store.peek(0, name));
  }
}

bool IndexData::free_some(std::size_t steps) {
  for (ByTime* times : {&by_valid_from_, &by_valid_until_}) {
    for (; steps > 0 && !times->empty(); --steps) times->erase(times->begin());
  }
  for (; steps > 0; --steps) {
    Document* document = documents_.first_from(0);
    if (document == nullptr) return fields_.free_some(steps);
    by_name_.erase(*document);
    documents_.erase(document->id);
    document_bytes_ -= document->memory() + kNameEntryBytes;
    Document::destroy(document);
  }
  return false;
}

}  // namespace redraft::search
