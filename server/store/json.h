#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "server/json/value.h"
#include "server/store/object.h"

namespace redraft::json {
class Edits;
}

namespace redraft::store {

class Store;

// A JSON document, held as canonical text (server/json/README.md). A document of up to kPackedMax bytes shares one
// block of memory with this object. A larger one is in pages, which are the parts of a snapshot. `size` is the length
// of the text, and `encode` appends the text.
class Json : public Object {
 public:
  static constexpr std::size_t kPackedMax = 4096 - 24;

  // Makes a value for Store::put_object. The text must be canonical, as json::parse and json::Builder return it.
  [[nodiscard]] static std::unique_ptr<Json> make(Store& store, std::string_view canonical);
  [[nodiscard]] static std::unique_ptr<Json> make(Shared& shared, std::string_view canonical);
  // Makes a value from what `encode` wrote. Returns null if the text is corrupt.
  [[nodiscard]] static std::unique_ptr<Json> restore(Shared& shared, std::string_view encoded);
  // Makes an empty object for `restore_header`.
  [[nodiscard]] static std::unique_ptr<Json> restore_in_parts(Shared& shared);
  // Makes a value from any JSON text.
  [[nodiscard]] static Result<std::unique_ptr<Json>> parse(Store& store, std::string_view text);
  [[nodiscard]] static Result<std::unique_ptr<Json>> parse(Shared& shared, std::string_view text);

  // The view is valid until the key changes.
  [[nodiscard]] virtual json::Value root() const = 0;
  // Returns the whole text without a copy if it is in one piece, and otherwise in `scratch`.
  [[nodiscard]] virtual std::string_view text(std::string& scratch) const = 0;

  // These functions change the document, after Store::find_for_change. They return null if they did so in place.
  // Otherwise this object is unchanged, and the caller must put the result in its place.
  [[nodiscard]] virtual std::unique_ptr<Json> assign(std::string_view canonical) = 0;
  [[nodiscard]] virtual std::unique_ptr<Json> apply(const json::Edits& edits) = 0;

  [[nodiscard]] Type type() const final { return Type::kJson; }
  [[nodiscard]] std::string_view encoding() const final { return "raw"; }
  // An object's size is fixed when it is made, so `restore` takes the place of this function.
  [[nodiscard]] Status decode(std::string_view /*from*/) final { return malformed("JSON document"); }

 protected:
  using Object::Object;
};

}  // namespace redraft::store
