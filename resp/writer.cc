#include "resp/writer.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "base/check.h"
#include "base/grow_buffer.h"
#include "resp/number.h"

namespace redraft::resp {

namespace {

constexpr std::size_t kHeaderMax = 1 + kIntegerTextMax + 2;

// "<type><value>\r\n"; returns its length.
[[gnu::always_inline]] inline std::size_t format_header(char type, std::int64_t value, char* out) {
  out[0] = type;
  std::size_t size = 1;
  if (value >= 0 && value < 1000) {
    const auto small = static_cast<std::uint32_t>(value);
    const std::uint32_t tens = small / 10;
    if (tens >= 10) out[size++] = static_cast<char>('0' + tens / 10);
    if (tens > 0) out[size++] = static_cast<char>('0' + tens % 10);
    out[size++] = static_cast<char>('0' + small % 10);
  } else {
    size += format_int64(value, out + size);
  }
  out[size++] = '\r';
  out[size++] = '\n';
  return size;
}

// A line counts in whole kilobytes, so that the usual ones count as nothing.
std::size_t nominal_line_bytes(std::size_t size) {
  return size / 1024 * 1024;
}

}  // namespace

bool Writer::passes_gate(std::size_t more) {
  const std::size_t size = out_->size() + more;
  const std::size_t blocks = size / kBlockBytes - out_->size() / kBlockBytes;
  if (!omits() && (blocks == 0 || (nominal_total() <= nominal_max_ && (!gate_ || gate_(size, blocks * kBlockBytes))))) {
    return true;
  }
  counts_.omitted_bytes += more;
  return false;
}

[[gnu::noinline]] bool Writer::grow(std::size_t more) {
  if (!passes_gate(more)) return false;
  if (out_->size() + more > out_->capacity()) grow_buffer(*out_, out_->size() + more);
  return true;
}

Writer::Counts Writer::count(std::string_view replies) {
  Counts counts;
  for (; !replies.empty(); ++counts.elements) {
    const std::string_view line = replies.substr(0, replies.find('\r'));
    const bool has_body = (line.starts_with('$') || line.starts_with('=') || line.starts_with('!')) && line != "$-1";
    const std::size_t body = has_body ? parse_uint64(line.substr(1)).value_or(0) : 0;
    counts.string_bytes += body + nominal_line_bytes(line.size());
    replies.remove_prefix(std::min(replies.size(), line.size() + 2 + (has_body ? body + 2 : 0)));
  }
  return counts;
}

std::uint64_t Writer::nominal_size(std::string_view replies, std::uint64_t per_element) {
  const Counts counts = count(replies);
  return counts.elements * per_element + counts.string_bytes;
}

void Writer::rollback(Deferred deferred) {
  constexpr std::size_t kFreedFrom = std::size_t{1} << 20;
  const bool is_worth_a_copy = out_->size() >= kFreedFrom + 8 * deferred.offset_;
  out_->resize(deferred.offset_);
  if (is_worth_a_copy) out_->shrink_to_fit();
  counts_ = deferred.counts_;
}

void Writer::raw(std::string_view reply) {
  const Counts counts = count(reply);
  counts_.elements += counts.elements;
  counts_.string_bytes += counts.string_bytes;
  append(reply);
}

void Writer::take(Writer& other) {
  counts_.elements += other.counts_.elements;
  counts_.string_bytes += other.counts_.string_bytes;
  counts_.omitted_bytes += other.counts_.omitted_bytes;
  if (other.out_->size() > out_->size() + kBlockBytes) {  // the shorter text is copied
    grow_buffer(*other.out_, other.out_->size() + out_->size());
    other.out_->insert(0, *out_).swap(*out_);
  } else {
    append(*other.out_);
  }
  other.out_->clear();
}

void Writer::line(char type, std::string_view text) {
  ++counts_.elements;
  counts_.string_bytes += nominal_line_bytes(1 + text.size());
  if (!admits(text.size() + 3)) return;
  out_->push_back(type);
  out_->append(text);
  out_->append("\r\n", 2);
}

// Returns false if the string is omitted. Otherwise the caller appends its bytes and the line ending.
bool Writer::begin_string(char type, std::size_t size, const std::function<void()>& yield) {
  ++counts_.elements;
  counts_.string_bytes += size;
  std::array<char, kHeaderMax> header;
  const std::size_t header_size = format_header(type, static_cast<std::int64_t>(size), header.data());
  if (!passes_gate(header_size + size + 2)) return false;
  grow_buffer(*out_, out_->size() + header_size + size + 2, yield);
  out_->append(header.data(), header_size);
  return true;
}

void Writer::long_bulk(std::size_t size, const std::function<void(std::string&)>& fill,
                       const std::function<void()>& yield) {
  if (!begin_string('$', size, yield)) return;
  fill(*out_);
  out_->append("\r\n", 2);
}

void Writer::simple(std::string_view text) {
  line('+', text);
}

void Writer::error(std::string_view text) {
  const auto is_line_end = [](char c) { return c == '\r' || c == '\n'; };
  while (!text.empty() && is_line_end(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_line_end(text.back())) text.remove_suffix(1);
  ++counts_.elements;
  counts_.string_bytes += nominal_line_bytes(1 + text.size());
  grow_buffer(*out_, out_->size() + text.size() + 3);
  out_->push_back('-');
  const auto begin = static_cast<std::ptrdiff_t>(out_->size());
  out_->append(text);
  std::replace_if(out_->begin() + begin, out_->end(), is_line_end, ' ');
  out_->append("\r\n", 2);
}

void Writer::integer(std::int64_t value) {
  std::array<char, kHeaderMax> header;
  element({header.data(), format_header(':', value, header.data())});
}

void Writer::bulk(std::string_view bytes) {
  // Short ones are put together beside the buffer, which is asked for room only once then.
  constexpr std::size_t kShortMax = 512;
  if (bytes.size() <= kShortMax) {
    std::array<char, kHeaderMax + kShortMax + 2> whole;
    char* end = whole.data() + format_header('$', static_cast<std::int64_t>(bytes.size()), whole.data());
    if (!bytes.empty()) std::memcpy(end, bytes.data(), bytes.size());
    end += bytes.size();
    *end++ = '\r';
    *end++ = '\n';
    counts_.string_bytes += bytes.size();
    return element({whole.data(), static_cast<std::size_t>(end - whole.data())});
  }
  if (begin_string('$', bytes.size())) out_->append(bytes).append("\r\n", 2);
}

void Writer::bulk_integer(std::int64_t value) {
  std::array<char, kIntegerTextMax> text;
  bulk({text.data(), format_int64(value, text.data())});
}

void Writer::null() {
  element(resp3() ? "_\r\n" : "$-1\r\n");
}

void Writer::null_array() {
  element(resp3() ? "_\r\n" : "*-1\r\n");
}

void Writer::boolean(bool value) {
  if (resp3()) {
    element(value ? "#t\r\n" : "#f\r\n");
  } else {
    element(value ? ":1\r\n" : ":0\r\n");
  }
}

void Writer::number(double value) {
  std::array<char, kDoubleTextMax> text;
  const std::string_view view(text.data(), format_double(value, text.data()));
  if (!resp3()) return bulk(view);
  line(',', view);
}

void Writer::human_long_double(long double value) {
  const std::string text = format_human_long_double(value);
  if (!resp3()) return bulk(text);
  line(',', text);
}

void Writer::big_number(std::string_view digits) {
  if (!resp3()) return bulk(digits);
  line('(', digits);
}

void Writer::verbatim(std::string_view format, std::string_view text) {
  if (!resp3()) return bulk(text);
  ensure(format.size() == 3, "a verbatim string's format has three letters (RESP3)");
  if (!begin_string('=', text.size() + 4)) return;
  out_->append(format);
  out_->push_back(':');
  out_->append(text);
  out_->append("\r\n", 2);
}

void Writer::attribute(std::size_t pairs) {
  ensure(resp3(), "attributes are written for RESP3 only");
  aggregate('|', pairs);
}

void Writer::aggregate(char type, std::size_t count) {
  std::array<char, kHeaderMax> header;
  element({header.data(), format_header(type, static_cast<std::int64_t>(count), header.data())});
}

void Writer::insert(Deferred deferred, char type, std::size_t count) {
  ensure(deferred.offset_ <= out_->size(), "a deferred aggregate ends in the buffer it began in");
  std::array<char, kHeaderMax> header;
  const std::size_t size = format_header(type, static_cast<std::int64_t>(count), header.data());
  ++counts_.elements;
  if (admits(size)) out_->insert(deferred.offset_, header.data(), size);
}

void Writer::insert_bulk(Deferred deferred, std::string_view bytes) {
  ensure(deferred.offset_ <= out_->size(), "a deferred string is written into the buffer it began in");
  std::string encoded;
  Writer(encoded, protocol_).bulk(bytes);
  ++counts_.elements;
  counts_.string_bytes += bytes.size();
  if (admits(encoded.size())) out_->insert(deferred.offset_, encoded);
}

}  // namespace redraft::resp
