#include "server/store/json.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/grow_buffer.h"
#include "server/json/edits.h"
#include "server/json/long_text.h"
#include "server/json/parse.h"
#include "server/store/body_hash.h"
#include "server/store/record_splitter.h"
#include "server/store/store.h"

namespace redraft::store {

json::Budget Json::yielding_budget() const {
  return {json::Budget::kUnlimited, [this] { shared_.breathe(); }};
}

template <class Change>
void Json::recount(Change change) {
  const auto before = static_cast<std::int64_t>(pages_.memory());
  change();
  shared_.memory += static_cast<std::int64_t>(pages_.memory()) - before;
}

template <class Visit>
void Json::for_each_text(std::size_t first, std::size_t count, Breather& breather, Visit visit) const {
  Steps steps(breather);
  for (std::size_t number = first; number < first + count; ++number) {
    visit(pages_[number].text());
    steps.step(pages_[number].text().size());
  }
}

void Json::note_new(json::Page& page) {
  page.epoch = shared_.epoch;
  shared_.note_element(static_cast<std::int64_t>(page.text().size()));
}

void Json::adopt(std::vector<json::Page> pages) {
  for (json::Page& page : pages) note_new(page);
  recount([&] { pages_ = json::Pages(std::move(pages)); });
}

Json::Json(Shared& shared, std::vector<json::Page> pages) : Object(shared) {
  shared_.memory += static_cast<std::int64_t>(memory());
  adopt(std::move(pages));
}

Json::~Json() {
  shared_.memory -= static_cast<std::int64_t>(memory());
}

std::unique_ptr<Json> Json::make(Store& store, std::string_view canonical) {
  std::unique_ptr<Json> document = store.make_object<Json>();
  json::Budget budget = document->yielding_budget();
  document->adopt(json::Pages::cut(canonical, 0, json::Page::kSizeMax, budget));
  return document;
}

Result<std::unique_ptr<Json>> Json::parse(Store& store, std::string_view text) {
  std::string scratch;
  const Result<json::Parsed> parsed = json::parse(text, scratch);
  if (!parsed) return parsed.error();
  return make(store, parsed->text);
}

void Json::apply(const json::Edits& edits) {
  replace(edits.replacements(), edits.budget());
}

void Json::remember_pages(const std::vector<json::Pages::Replacement>& replacements) const {
  // A step must be copyable, and pages are not.
  const auto inverse = std::make_shared<std::vector<json::Pages::Replacement>>();
  const json::Budget budget = yielding_budget();
  Steps steps(shared_.breather);
  std::size_t bytes = 0;
  std::size_t added = 0;
  std::size_t removed = 0;
  for (const json::Pages::Replacement& one : replacements) {
    inverse->push_back({one.first + added - removed, one.pages.size(), {}});
    for (std::size_t number = one.first; number < one.first + one.count; ++number) {
      inverse->back().pages.emplace_back(pages_[number].text(), pages_[number].depth_at_begin(), budget);
      bytes += pages_[number].text().size();
      steps.step(pages_[number].text().size());
    }
    added += one.pages.size();
    removed += one.count;
  }
  remember<Json>(bytes, [inverse](Json& document) {
    json::Budget unlimited = document.yielding_budget();
    document.replace(std::move(*inverse), unlimited);
  });
}

void Json::replace(std::vector<json::Pages::Replacement> replacements, json::Budget& budget) {
  if (journaled) remember_pages(replacements);
  Steps steps(shared_.breather);
  for (json::Pages::Replacement& one : replacements) {
    for (std::size_t number = one.first; number < one.first + one.count; ++number) {
      if (!must_copy(pages_[number].epoch)) continue;
      write_part(pages_[number]);
      steps.step(pages_[number].text().size());
    }
    for (json::Page& page : one.pages) note_new(page);
  }
  for (auto one = replacements.rbegin(); shared_.observer != nullptr && one != replacements.rend(); ++one) {
    report(&ValueObserver::list_erased, one->first, one->count);
    for (std::size_t i = 0; i < one->pages.size(); ++i) {
      report(&ValueObserver::list_inserted, one->first + i, one->pages[i].text());
    }
  }
  if (!replacements.empty()) walk_next_ = std::min(walk_next_, replacements.front().first);
  recount([&] { pages_.replace(std::move(replacements), budget); });
}

void Json::encode(std::string& to) const {
  json::Budget budget = yielding_budget();
  root().append_text(to, &budget);
}

void Json::write_part(json::Page& page) const {
  RecordBody body;
  put_number(body, page.ordinal);
  body.append(page.text());
  put_part(shared_, id(), body);
  page.epoch = shared_.epoch;
}

void Json::begin_walk(std::string& to) {
  put_number(to, pages_.count());
  for (std::size_t i = 0; i < pages_.count(); ++i) pages_[i].ordinal = static_cast<std::uint32_t>(i);
  walk_next_ = 0;
}

bool Json::walk(std::string& to, std::size_t bytes_max) {
  for (const std::size_t begin = to.size(); walk_next_ < pages_.count(); ++walk_next_) {
    if (pages_[walk_next_].epoch >= shared_.epoch) continue;
    if (to.size() - begin >= bytes_max) return false;
    write_part(pages_[walk_next_]);
  }
  return true;
}

Status Json::restore_header(std::string_view from) {
  restoring_ = std::make_unique<Restoring>();
  const bool ok = take_number(from, restoring_->count) && from.empty() && restoring_->count > 0;
  return ok ? Status(Done{}) : malformed("JSON header");
}

Status Json::restore_part(std::string_view from) {
  std::uint64_t ordinal = 0;
  if (restoring_ == nullptr || !take_number(from, ordinal) || ordinal >= restoring_->count || from.empty() ||
      restoring_->parts.contains(ordinal)) {
    return malformed("JSON page");
  }
  append_from_record(restoring_->parts[ordinal], from);
  return Done{};
}

Status Json::restore_end() {
  const std::unique_ptr<Restoring> restoring = std::move(restoring_);
  if (restoring == nullptr || restoring->parts.size() != restoring->count) return malformed("JSON: pages are missing");
  std::vector<std::size_t> sizes;
  std::string whole;
  json::Budget budget = yielding_budget();
  for (auto& [ordinal, part] : restoring->parts) {
    sizes.push_back(part.size());
    json::append_long(whole, std::exchange(part, {}), &budget);
  }
  if (!json::is_intact(whole, &budget)) return malformed("JSON text");
  std::vector<json::Page> pages;
  pages.reserve(sizes.size());
  std::string_view rest = whole;
  for (const std::size_t bytes : sizes) {
    pages.emplace_back(rest.substr(0, bytes), pages.empty() ? 0 : pages.back().depth_at_end(), budget);
    release_sent(whole, whole.size() - rest.size(), whole.size() - rest.size() + bytes);
    rest.remove_prefix(bytes);
    if (!rest.empty() && !pages.back().ends_with_separator()) return malformed("JSON page");
  }
  adopt(std::move(pages));
  return Done{};
}

std::uint64_t Json::digest(Breather& breather) const {
  const HashState state = new_hash_state(0);
  for_each_text(0, pages_.count(), breather,
                [&](std::string_view piece) { XXH3_64bits_update(state.get(), piece.data(), piece.size()); });
  return XXH3_64bits_digest(state.get());
}

std::uint64_t Json::digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const {
  std::uint64_t sum = 7;
  for_each_text(first, count, breather,
                [&](std::string_view piece) { sum = XXH3_64bits_withSeed(piece.data(), piece.size(), sum); });
  return sum;
}

std::unique_ptr<Object> Json::copy(Breather& breather) const {
  std::vector<json::Page> pages;
  pages.reserve(pages_.count());
  const json::Budget budget = yielding_budget();
  for_each_text(0, pages_.count(), breather, [&](std::string_view piece) {
    pages.emplace_back(piece, pages_[pages.size()].depth_at_begin(), budget);
  });
  return std::make_unique<Json>(shared_, std::move(pages));
}

bool Json::free_some(std::size_t& elements) {
  recount([&] {
    for (; elements > 0 && pages_.count() > 0; --elements) pages_.pop_back();
  });
  return pages_.count() == 0;
}

std::string_view JsonView::text(std::string& scratch) const {
  if (key_->is_inline()) return key_->inline_bytes();
  scratch.clear();
  object()->encode(scratch);
  return scratch;
}

void Store::set_json(std::uint32_t db, std::string_view name, std::string_view canonical, std::uint64_t deadline_ms) {
  if (canonical.size() > Key::kInlineMax) {
    return put(db, name, KeyBlock::object_value(Json::make(*this, canonical).release()), deadline_ms);
  }
  const Place found = place(db, name);
  Key* const key = found ? found.key() : nullptr;
  if (key == nullptr || (key->flags_ & Key::kJson) == 0 || key->size() != canonical.size() ||
      key->deadline_ms() != deadline_ms || expired(*key)) {
    return put(db, name, KeyBlock::json_value(canonical), deadline_ms);
  }
  before_change(*found.database, found.slot, *found.at.leaf);
  note_mutation(db, name);
  report_key(*found.database, *key);
  KeyBlock::set_inline(*key, canonical);
}

}  // namespace redraft::store
