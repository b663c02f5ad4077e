#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "server/store/codec.h"
#include "server/store/store.h"
#include "server/store/value_observer.h"

namespace redraft::replica {

// Encodes one large value as edits (commands/shards/value_parts.h) while clients keep changing it. It tracks what the
// target has, so that each change costs about as much as the command that made it. The value's changes must be reported
// to it.
class ValueCopy : public store::ValueObserver {
 public:
  // Returns whether a value can be copied in parts in its present state.
  [[nodiscard]] static bool supports(const store::Object& value);
  // The value must be supported. It and the store must outlive the result's use.
  [[nodiscard]] static std::unique_ptr<ValueCopy> of(const store::Store& store, const store::Object& value);

  // Appends edits until `to` has about `bytes_max` bytes. Returns true if they bring the target up to date.
  [[nodiscard]] virtual bool encode(store::Encoder& to, std::size_t bytes_max) = 0;
  // Returns roughly how many edits the target lacks.
  [[nodiscard]] virtual std::uint64_t backlog() const = 0;
  // Appends what is sent only once, when the value can no longer change and `encode` has returned true. Returns false
  // if more is left after about `bytes_max` bytes.
  [[nodiscard]] virtual bool finish(store::Encoder& /*to*/, std::size_t /*bytes_max*/) { return true; }
};

}  // namespace redraft::replica
