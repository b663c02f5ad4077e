#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace redraft::resp {

// Appends replies to a byte buffer that the caller owns and that outlives the writer. A command writes each reply once,
// in RESP3's terms; for a RESP2 connection the writer sends what Redis sends there (a map as a flat array, a double as
// a bulk string, ...). Aggregates are announced by their count and followed by that many replies (a map: twice as
// many). Not thread-safe; allocates only to grow the buffer.
//
// Once a gate or a limit has refused more bytes, the writer *omits*: it only counts what follows, except for errors.
// The buffer then holds no valid replies, until `rollback` returns to an earlier place.
class Writer {
  struct Counts {
    std::uint64_t elements = 0;
    std::uint64_t string_bytes = 0;
    std::uint64_t omitted_bytes = 0;
  };

 public:
  enum class Protocol : std::uint8_t { kResp2 = 2, kResp3 = 3 };

  Writer(std::string& out, Protocol protocol) : out_(&out), protocol_(protocol) {}

  [[nodiscard]] Protocol protocol() const { return protocol_; }
  [[nodiscard]] bool resp3() const { return protocol_ == Protocol::kResp3; }
  void set_protocol(Protocol protocol) { protocol_ = protocol; }
  [[nodiscard]] std::string& out() { return *out_; }

  [[gnu::flatten]] void ok() { element("+OK\r\n"); }
  void simple(std::string_view text);  // without CR or LF
  // `text` begins with its code: "ERR syntax error". Line ends in it become spaces, as Redis does, since the client may
  // have put them there.
  void error(std::string_view text);
  void integer(std::int64_t value);
  void bulk(std::string_view bytes);
  // Writes a bulk string of `size` bytes, which `fill` appends to the buffer. `yield` is for `grow_buffer`.
  void long_bulk(std::size_t size, const std::function<void(std::string&)>& fill, const std::function<void()>& yield);
  void bulk_integer(std::int64_t value);      // the decimal text of `value` as a bulk string
  void null();                                // RESP2: $-1
  void null_array();                          // RESP2: *-1; RESP3 has one null only
  void boolean(bool value);                   // RESP2: :1 or :0
  void number(double value);                  // RESP2: bulk string; format_double's text
  void human_long_double(long double value);  // format_human_long_double's text; RESP2: bulk string
  void big_number(std::string_view digits);   // RESP2: bulk string
  // `format` has three letters, "txt" or "mkd"; RESP2: bulk string of the text alone.
  void verbatim(std::string_view format, std::string_view text);

  void array(std::size_t count) { aggregate('*', count); }
  void set(std::size_t count) { aggregate(resp3() ? '~' : '*', count); }
  void map(std::size_t pairs) { resp3() ? aggregate('%', pairs) : aggregate('*', 2 * pairs); }
  void push(std::size_t count) { aggregate(resp3() ? '>' : '*', count); }
  // Only for RESP3: RESP2 has no place for attributes, so a command leaves them out there.
  void attribute(std::size_t pairs);

  // An aggregate whose count is known only after its elements are written. Nested ones end in reverse order of their
  // beginning. Ending moves the bytes written since; so use array(n) where n is known.
  class Deferred {
    friend class Writer;
    explicit Deferred(const Writer& writer) : offset_(writer.out_->size()), counts_(writer.counts_) {}
    std::size_t offset_;
    Counts counts_;
  };
  [[nodiscard]] Deferred defer() const { return Deferred(*this); }
  void end_array(Deferred deferred, std::size_t count) { insert(deferred, '*', count); }
  void end_set(Deferred deferred, std::size_t count) { insert(deferred, resp3() ? '~' : '*', count); }
  void end_map(Deferred deferred, std::size_t pairs) {
    resp3() ? insert(deferred, '%', pairs) : insert(deferred, '*', 2 * pairs);
  }
  void end_push(Deferred deferred, std::size_t count) { insert(deferred, resp3() ? '>' : '*', count); }
  // Puts a bulk string before all that was written since `deferred`.
  void insert_bulk(Deferred deferred, std::string_view bytes);
  // Forgets everything written since `defer()`, e.g. to answer an error instead. A large reply's memory is freed.
  void rollback(Deferred deferred);

  // Bytes that are a complete RESP reply already.
  void raw(std::string_view reply);
  // Like `raw`, but faster, because it does not count the elements.
  void append(std::string_view bytes) {
    if (admits(bytes.size())) out_->append(bytes);
  }
  // Appends all that `other` has written, and empties its buffer.
  void take(Writer& other);
  // Returns the replies since `start`, unless they are incomplete or longer than `size_max`.
  [[nodiscard]] std::optional<std::string_view> text_since(Deferred start, std::size_t size_max) const {
    if (omits() || out_->size() - start.offset_ > size_max) return std::nullopt;
    return std::string_view(out_->data() + start.offset_, out_->size() - start.offset_);
  }

  // ---- Sizes, which include omitted bytes

  [[nodiscard]] std::uint64_t size() const { return out_->size() + counts_.omitted_bytes; }
  [[nodiscard]] bool omits() const { return counts_.omitted_bytes != 0; }
  // Returns the bytes of the strings since `start`, plus a fixed amount for each element. Unlike `size`, the result
  // does not depend on the digits of a number or on the wording of an error, which can differ between nodes.
  [[nodiscard]] std::uint64_t nominal_size(Deferred start, std::uint64_t per_element = kElementBytes) const {
    return (counts_.elements - start.counts_.elements) * per_element + counts_.string_bytes -
           start.counts_.string_bytes;
  }
  [[nodiscard]] static std::uint64_t nominal_size(std::string_view replies, std::uint64_t per_element);
  static constexpr std::uint64_t kElementBytes = 10;

  // A gate decides whether the buffer may grow to `size` bytes. It is asked once for each kBlockBytes after the first,
  // and `more` is the growth since it was last asked.
  using Gate = std::function<bool(std::size_t size, std::size_t more)>;
  static constexpr std::size_t kBlockBytes = std::size_t{64} << 10;
  void set_gate(Gate gate) { gate_ = std::move(gate); }
  [[nodiscard]] const Gate& gate() const { return gate_; }
  // Lets the writer omit whatever follows the next `bytes` of nominal size.
  void set_limit(std::uint64_t bytes) { nominal_max_ = nominal_total() + std::min(bytes, ~nominal_total()); }

 private:
  [[nodiscard]] static Counts count(std::string_view replies);
  [[nodiscard]] std::uint64_t nominal_total() const { return counts_.elements * kElementBytes + counts_.string_bytes; }
  // Returns true if that many bytes may be appended. Otherwise counts them as omitted.
  [[nodiscard]] bool admits(std::size_t more) { return (out_->size() + more < kBlockBytes && !omits()) || grow(more); }
  [[nodiscard]] bool grow(std::size_t more);
  [[nodiscard]] bool passes_gate(std::size_t more);
  void element(std::string_view encoded) {
    ++counts_.elements;
    append(encoded);
  }
  void line(char type, std::string_view text);
  [[nodiscard]] bool begin_string(char type, std::size_t size, const std::function<void()>& yield = {});
  void aggregate(char type, std::size_t count);
  void insert(Deferred deferred, char type, std::size_t count);

  std::string* out_;
  Protocol protocol_;
  Counts counts_;
  std::uint64_t nominal_max_ = ~std::uint64_t{0};
  Gate gate_;
};

}  // namespace redraft::resp
