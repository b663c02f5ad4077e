#include "server/store/json.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/json/edits.h"
#include "server/json/pages.h"
#include "server/json/parse.h"
#include "server/store/store.h"

namespace redraft::store {
namespace {

json::Budget yielding_budget(Shared& shared) {
  return {json::Budget::kUnlimited, [&shared] { shared.breathe(); }};
}

// A small document. Its text follows the object in the same block of memory.
class PackedJson final : public Json {
 public:
  static std::unique_ptr<Json> of(Shared& shared, std::string_view text) {
    return std::unique_ptr<Json>(::new (::operator new(block_size(text.size()))) PackedJson(shared, text));
  }
  ~PackedJson() override { shared_.memory -= static_cast<std::int64_t>(memory()); }
  static void operator delete(void* block) { ::operator delete(block); }

  [[nodiscard]] json::Value root() const override { return json::Value(view()); }
  [[nodiscard]] std::string_view text(std::string& /*scratch*/) const override { return view(); }
  [[nodiscard]] std::unique_ptr<Json> assign(std::string_view canonical) override {
    if (canonical.size() > kPackedMax || block_size(canonical.size()) != block_size(size_)) {
      return make(shared_, canonical);
    }
    report(&ValueObserver::value_ended);
    shared_.memory += static_cast<std::int64_t>(canonical.size()) - size_;
    write(canonical);
    return nullptr;
  }
  [[nodiscard]] std::unique_ptr<Json> apply(const json::Edits& edits) override { return assign(edits.result()); }

  [[nodiscard]] std::size_t size() const override { return size_; }
  [[nodiscard]] std::size_t memory() const override { return kTextOffset + size_; }
  [[nodiscard]] std::size_t held() const override { return 1; }
  [[nodiscard]] bool small() const override { return true; }
  void encode(std::string& to) const override { to += view(); }
  void begin_walk(std::string& /*to*/) override {}
  [[nodiscard]] bool walk(std::string& /*to*/, std::size_t /*bytes_max*/) override { return true; }
  [[nodiscard]] Status restore_header(std::string_view /*from*/) override { return malformed("JSON document"); }
  [[nodiscard]] Status restore_part(std::string_view /*from*/) override { return malformed("JSON document"); }
  [[nodiscard]] Status restore_end() override { return malformed("JSON document"); }
  [[nodiscard]] std::uint64_t digest(Breather& /*breather*/) const override {
    return XXH3_64bits(view().data(), size_);
  }
  [[nodiscard]] std::uint64_t units() const override { return 1; }
  [[nodiscard]] std::uint64_t digest_part(std::uint64_t, std::uint64_t, Breather& breather) const override {
    return digest(breather);
  }
  [[nodiscard]] std::unique_ptr<Object> copy(Breather& /*breather*/) const override { return of(shared_, view()); }
  [[nodiscard]] bool free_some(std::size_t& elements) override {
    if (elements > 0) --elements;
    return true;
  }

 private:
  static constexpr std::size_t kTextOffset = 20;

  PackedJson(Shared& shared, std::string_view canonical) : Json(shared) {
    static_assert(sizeof(PackedJson) == kTextOffset + sizeof text_begin_);
    write(canonical);
    shared_.memory += static_cast<std::int64_t>(memory());
  }

  // Rounds up to jemalloc's size classes, so that a document can change in place as far as its block allows.
  static std::size_t block_size(std::size_t text_size) {
    const std::size_t bytes = kTextOffset + text_size;
    const std::size_t step = std::max<std::size_t>(16, std::bit_floor(bytes - 1) / 4);
    return (bytes + step - 1) & ~(step - 1);
  }
  [[nodiscard]] std::string_view view() const { return {reinterpret_cast<const char*>(this) + kTextOffset, size_}; }
  void write(std::string_view canonical) {
    size_ = static_cast<std::uint16_t>(canonical.size());
    std::memmove(reinterpret_cast<char*>(this) + kTextOffset, canonical.data(), canonical.size());
  }

  std::uint16_t size_ = 0;
  [[maybe_unused]] char text_begin_[4];
};

// A large document. Its pages are immutable, so an edit first gives a running snapshot the pages that it replaces.
class PagedJson final : public Json {
 public:
  PagedJson(Shared& shared, std::vector<json::Page> pages) : Json(shared) {
    shared_.memory += static_cast<std::int64_t>(memory());
    adopt(std::move(pages));
  }
  ~PagedJson() override { shared_.memory -= static_cast<std::int64_t>(memory()); }

  [[nodiscard]] json::Value root() const override { return json::Value(pages_); }
  [[nodiscard]] std::string_view text(std::string& scratch) const override {
    scratch.clear();
    encode(scratch);
    return scratch;
  }
  [[nodiscard]] std::unique_ptr<Json> assign(std::string_view canonical) override { return make(shared_, canonical); }
  [[nodiscard]] std::unique_ptr<Json> apply(const json::Edits& edits) override {
    if (size() + edits.added_bytes() - edits.removed_bytes() <= kPackedMax / 2) return assign(edits.result());
    report(&ValueObserver::value_ended);
    std::vector<json::Pages::Replacement> replacements = edits.replacements();
    for (json::Pages::Replacement& one : replacements) {
      for (std::size_t number = one.first; number < one.first + one.count; ++number) {
        if (!must_copy(pages_[number].epoch)) continue;
        write_part(shared_.walked, pages_[number]);
        edits.budget().spend_on_text(pages_[number].text().size());
      }
      for (json::Page& page : one.pages) page.epoch = shared_.epoch;
    }
    if (!replacements.empty()) walk_next_ = std::min(walk_next_, replacements.front().first);
    recount([&] { pages_.replace(std::move(replacements), edits.budget()); });
    return nullptr;
  }

  [[nodiscard]] std::size_t size() const override { return pages_.text_size(); }
  [[nodiscard]] std::size_t memory() const override { return sizeof(PagedJson) + pages_.memory(); }
  [[nodiscard]] std::size_t held() const override { return pages_.count(); }
  [[nodiscard]] bool small() const override { return false; }
  void encode(std::string& to) const override {
    json::Budget budget = yielding_budget(shared_);
    root().append_text(to, &budget);
  }

  void begin_walk(std::string& to) override {
    put_number(to, pages_.count());
    for (std::size_t i = 0; i < pages_.count(); ++i) pages_[i].ordinal = static_cast<std::uint32_t>(i);
    walk_next_ = 0;
  }
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max) override {
    for (const std::size_t begin = to.size(); walk_next_ < pages_.count(); ++walk_next_) {
      if (pages_[walk_next_].epoch >= shared_.epoch) continue;
      if (to.size() - begin >= bytes_max) return false;
      write_part(to, pages_[walk_next_]);
    }
    return true;
  }

  [[nodiscard]] Status restore_header(std::string_view from) override {
    restoring_ = std::make_unique<Restoring>();
    const bool ok = take_number(from, restoring_->count) && from.empty() && restoring_->count > 0;
    return ok ? Status(Done{}) : malformed("JSON header");
  }
  [[nodiscard]] Status restore_part(std::string_view from) override {
    std::uint64_t ordinal = 0;
    if (restoring_ == nullptr || !take_number(from, ordinal) || ordinal >= restoring_->count || from.empty() ||
        !restoring_->parts.emplace(ordinal, from).second) {
      return malformed("JSON page");
    }
    return Done{};
  }
  [[nodiscard]] Status restore_end() override {
    const std::unique_ptr<Restoring> restoring = std::move(restoring_);
    if (restoring == nullptr || restoring->parts.size() != restoring->count)
      return malformed("JSON: pages are missing");
    std::vector<std::size_t> sizes;
    std::string whole;
    for (auto& [ordinal, part] : restoring->parts) {
      sizes.push_back(part.size());
      whole += std::exchange(part, {});
    }
    if (!json::is_intact(whole)) return malformed("JSON text");
    std::vector<json::Page> pages;
    pages.reserve(sizes.size());
    std::string_view rest = whole;
    for (const std::size_t bytes : sizes) {
      pages.emplace_back(rest.substr(0, bytes), pages.empty() ? 0 : pages.back().depth_at_end());
      rest.remove_prefix(bytes);
      if (!rest.empty() && !pages.back().ends_with_separator()) return malformed("JSON page");
    }
    adopt(std::move(pages));
    return Done{};
  }

  [[nodiscard]] std::uint64_t digest(Breather& breather) const override {
    const std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state(XXH3_createState(), &XXH3_freeState);
    ensure(state != nullptr && XXH3_64bits_reset(state.get()) == XXH_OK, "a hash can be begun");
    for_each_text(0, pages_.count(), breather,
                  [&](std::string_view piece) { XXH3_64bits_update(state.get(), piece.data(), piece.size()); });
    return XXH3_64bits_digest(state.get());
  }
  [[nodiscard]] std::uint64_t units() const override { return pages_.count(); }
  [[nodiscard]] std::uint64_t digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const override {
    std::uint64_t sum = 7;
    for_each_text(first, count, breather,
                  [&](std::string_view piece) { sum = XXH3_64bits_withSeed(piece.data(), piece.size(), sum); });
    return sum;
  }
  [[nodiscard]] std::unique_ptr<Object> copy(Breather& breather) const override {
    std::vector<json::Page> pages;
    pages.reserve(pages_.count());
    for_each_text(0, pages_.count(), breather,
                  [&](std::string_view piece) { pages.emplace_back(piece, pages_[pages.size()].depth_at_begin()); });
    return std::make_unique<PagedJson>(shared_, std::move(pages));
  }
  [[nodiscard]] bool free_some(std::size_t& elements) override {
    recount([&] {
      for (; elements > 0 && pages_.count() > 0; --elements) pages_.pop_back();
    });
    return pages_.count() == 0;
  }

 private:
  struct Restoring {
    std::uint64_t count = 0;
    std::map<std::uint64_t, std::string> parts;  // by ordinal, because they arrive in any order
  };

  template <class Change>
  void recount(Change change) {
    const auto before = static_cast<std::int64_t>(pages_.memory());
    change();
    shared_.memory += static_cast<std::int64_t>(pages_.memory()) - before;
  }
  void adopt(std::vector<json::Page> pages) {
    for (json::Page& page : pages) page.epoch = shared_.epoch;
    recount([&] { pages_ = json::Pages(std::move(pages)); });
  }
  template <class Visit>
  void for_each_text(std::size_t first, std::size_t count, Breather& breather, Visit visit) const {
    Steps steps(breather);
    for (std::size_t number = first; number < first + count; ++number) {
      visit(pages_[number].text());
      steps.step(pages_[number].text().size());
    }
  }
  void write_part(std::string& to, json::Page& page) const {
    std::string body;
    put_number(body, page.ordinal);
    body += page.text();
    put_part(to, id(), body);
    page.epoch = shared_.epoch;
  }

  json::Pages pages_;
  std::size_t walk_next_ = 0;  // the snapshot has all pages before it
  std::unique_ptr<Restoring> restoring_;
};

}  // namespace

std::unique_ptr<Json> Json::make(Shared& shared, std::string_view canonical) {
  if (canonical.size() <= kPackedMax) return PackedJson::of(shared, canonical);
  json::Budget budget = yielding_budget(shared);
  return std::make_unique<PagedJson>(shared, json::Pages::cut(canonical, 0, json::Page::kSizeMax, budget));
}

std::unique_ptr<Json> Json::restore(Shared& shared, std::string_view encoded) {
  return json::is_intact(encoded) ? make(shared, encoded) : nullptr;
}

std::unique_ptr<Json> Json::restore_in_parts(Shared& shared) {
  return std::make_unique<PagedJson>(shared, std::vector<json::Page>());
}

Result<std::unique_ptr<Json>> Json::parse(Shared& shared, std::string_view text) {
  std::string scratch;
  json::Budget budget = yielding_budget(shared);
  const Result<json::Parsed> parsed = json::parse(text, scratch, &budget);
  if (!parsed) return parsed.error();
  return make(shared, parsed->text);
}

namespace {

// Store::make_object is the store's only way to hand out its shared state, and it cannot allocate a variable size.
Shared& shared_state_of(Store& store) {
  return store.make_object<std::reference_wrapper<Shared>>()->get();
}

}  // namespace

std::unique_ptr<Json> Json::make(Store& store, std::string_view canonical) {
  return make(shared_state_of(store), canonical);
}

Result<std::unique_ptr<Json>> Json::parse(Store& store, std::string_view text) {
  return parse(shared_state_of(store), text);
}

}  // namespace redraft::store
