#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/json/pages.h"
#include "server/json/value.h"
#include "server/store/key.h"
#include "server/store/object.h"

namespace redraft::json {
class Edits;
}

// JSON documents, held as canonical text (server/json/README.md). A text of up to Key::kInlineMax bytes lies in its
// key's block, as a short string does. A longer one is a `Json` object. `JsonView` reads both.
namespace redraft::store {

class Store;

// A document in pages, which are the parts of a snapshot. Pages are immutable, so an edit first gives a running
// snapshot the pages that it replaces. `size` is the length of the text, and `encode` appends the text.
class Json final : public Object {
 public:
  // Without pages, the object is ready for `restore_header`.
  explicit Json(Shared& shared, std::vector<json::Page> pages = {});
  ~Json() override;

  // Makes a value of any size for Store::put_object. The text must be canonical.
  [[nodiscard]] static std::unique_ptr<Json> make(Store& store, std::string_view canonical);
  // Makes such a value from any JSON text, which should be short because the parser does not yield here.
  [[nodiscard]] static Result<std::unique_ptr<Json>> parse(Store& store, std::string_view text);

  [[nodiscard]] json::Value root() const { return json::Value(pages_); }
  [[nodiscard]] const json::Pages& pages() const { return pages_; }
  // Changes the document, after Store::find_for_change.
  void apply(const json::Edits& edits);

  [[nodiscard]] Type type() const override { return Type::kJson; }
  [[nodiscard]] std::string_view encoding() const override { return "raw"; }
  [[nodiscard]] std::size_t size() const override { return pages_.text_size(); }
  [[nodiscard]] std::size_t memory() const override { return sizeof(Json) + pages_.memory(); }
  [[nodiscard]] std::size_t held() const override { return pages_.count(); }
  [[nodiscard]] bool small() const override { return false; }
  void encode(std::string& to) const override;
  // The text alone does not say where the pages end, so this function always fails.
  [[nodiscard]] Status decode(std::string_view /*from*/) override { return malformed("JSON document"); }
  void begin_walk(std::string& to) override;
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max) override;
  [[nodiscard]] Status restore_header(std::string_view from) override;
  [[nodiscard]] Status restore_part(std::string_view from) override;
  [[nodiscard]] Status restore_end() override;
  [[nodiscard]] std::uint64_t digest(Breather& breather) const override;
  [[nodiscard]] std::uint64_t units() const override { return pages_.count(); }
  [[nodiscard]] std::uint64_t digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const override;
  [[nodiscard]] std::unique_ptr<Object> copy(Breather& breather) const override;
  [[nodiscard]] bool free_some(std::size_t& elements) override;

 private:
  struct Restoring {
    std::uint64_t count = 0;
    std::map<std::uint64_t, std::string> parts;  // by ordinal, because they arrive in any order
  };

  [[nodiscard]] json::Budget yielding_budget() const;
  template <class Change>
  void recount(Change change);
  void replace(std::vector<json::Pages::Replacement> replacements, json::Budget& budget);
  void remember_pages(const std::vector<json::Pages::Replacement>& replacements) const;
  void adopt(std::vector<json::Page> pages);
  template <class Visit>
  void for_each_text(std::size_t first, std::size_t count, Breather& breather, Visit visit) const;
  void note_new(json::Page& page);
  void write_part(json::Page& page) const;

  json::Pages pages_;
  std::size_t walk_next_ = 0;  // the snapshot has all pages before it
  std::unique_ptr<Restoring> restoring_;
};

// The document of a key whose type is kJson. The view and its results are valid until that key changes, which includes
// a change of its expiry time.
class JsonView {
 public:
  explicit JsonView(const Key& key) : key_(&key) {}

  [[nodiscard]] const Key& key() const { return *key_; }
  // Returns null if the text lies in the key's block.
  [[nodiscard]] Json* object() const { return static_cast<Json*>(key_->object()); }
  [[nodiscard]] std::size_t size() const { return key_->size(); }
  [[nodiscard]] json::Value root() const {
    return key_->is_inline() ? json::Value(key_->inline_bytes()) : object()->root();
  }
  // Returns the whole text, which is copied to `scratch` if it is in pages.
  [[nodiscard]] std::string_view text(std::string& scratch) const;

 private:
  const Key* key_;
};

}  // namespace redraft::store
