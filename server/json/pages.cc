#include "server/json/pages.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "base/random.h"
#include "server/json/tokens.h"

namespace redraft::json {

Page::Page(std::string_view text, std::uint32_t depth, const Budget& budget)
    : text_(new char[text.size()]),
      size_(static_cast<std::uint32_t>(text.size())),
      depth_at_begin_(static_cast<std::uint8_t>(depth)) {
  for_each_slice(text, &budget, [&](std::string_view slice) {
    std::memcpy(text_.get() + (slice.data() - text.data()), slice.data(), slice.size());
  });
  std::uint32_t lowest = depth;
  std::vector<std::string_view> names;
  const char* const end = text.data() + text.size();
  for (const char* at = text.data(); at != end;) {
    if (*at == '"') {
      const char* const after = skip_string(at, end, &budget);
      if (depth == lowest && after != end && *after == ':') names.emplace_back(at + 1, after - 1);
      at = after;
      continue;
    }
    const char c = *at++;
    if (c == ',') {
      if (depth == lowest) ++commas_;
      ends_with_separator_ = at == end;
    } else if (c == '[' || c == '{') {
      ++depth;
    } else if ((c == ']' || c == '}') && --depth < lowest) {
      lowest = depth;
      commas_ = 0;
      names.clear();
    }
  }
  depth_at_end_ = static_cast<std::uint8_t>(depth);
  depth_min_ = static_cast<std::uint8_t>(lowest);
  if (names.empty()) return;
  constexpr std::size_t kNamesPerWord = 5;  // about 1 % false positives
  filter_words_ = static_cast<std::uint32_t>(names.size() / kNamesPerWord + 1);
  filter_ = std::make_unique<std::uint64_t[]>(filter_words_);
  for (const std::string_view name : names) {
    const std::uint64_t hash = hash_name(name, &budget);
    filter_[word_of(hash)] |= bits_of(hash);
  }
}

// The steps that a lookup costs depend on this hash, so it must be the same on every node.
std::uint64_t Page::hash_name(std::string_view escaped, const Budget* budget) {
  std::uint64_t hash = 0xcbf29ce484222325u;
  for_each_slice(escaped, budget, [&](std::string_view slice) {
    for (const char c : slice) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3u;
  });
  return mix(hash);
}

std::vector<Page> Pages::cut(std::string_view text, std::uint32_t depth, std::size_t first_size_max, Budget& budget) {
  std::vector<Page> pages;
  pages.reserve(text.size() / Page::kSizeMax + 1);
  for (std::size_t size_max = first_size_max; !text.empty(); size_max = Page::kSizeMax) {
    std::size_t size = text.size();
    if (size > Page::kSizeMax) {
      // Cut after the last comma within the limit, or else after the first one beyond it.
      const char* const end = text.data() + text.size();
      const char* const limit = text.data() + size_max;
      const char* after_comma = nullptr;
      for (const char* at = text.data(); at != end && (at < limit || after_comma == nullptr);) {
        if (*at == '"') {
          at = skip_string(at, end, &budget);
        } else if (*at++ == ',') {
          after_comma = at;
        }
      }
      if (after_comma != nullptr) size = static_cast<std::size_t>(after_comma - text.data());
    }
    depth = pages.emplace_back(text.substr(0, size), depth, budget).depth_at_end();
    text.remove_prefix(size);
    budget.spend_on_text(2 * size);
  }
  return pages;
}

Pages::Pages(std::vector<Page> pages) : pages_(std::move(pages)) {
  for (const Page& page : pages_) count_in(page);
}

void Pages::count_in(const Page& page) {
  text_size_ += page.text().size();
  memory_ += page.memory();
}

void Pages::count_out(const Page& page) {
  text_size_ -= page.text().size();
  memory_ -= page.memory();
}

void Pages::pop_back() {
  count_out(pages_.back());
  pages_.pop_back();
}

void Pages::replace(std::vector<Replacement> replacements, Budget& budget) {
  const auto page_at = [this](std::size_t number) { return pages_.begin() + static_cast<std::ptrdiff_t>(number); };
  std::size_t total = pages_.size();
  bool in_place = true;
  for (const Replacement& one : replacements) {
    for (std::size_t i = 0; i < one.count; ++i) count_out(pages_[one.first + i]);
    for (const Page& page : one.pages) count_in(page);
    total = total - one.count + one.pages.size();
    in_place = in_place && one.count == one.pages.size();
  }
  if (in_place) {
    for (Replacement& one : replacements) std::ranges::move(one.pages, page_at(one.first));
    return;
  }
  std::vector<Page> pages;
  pages.reserve(total);
  std::size_t next = 0;
  for (Replacement& one : replacements) {
    std::move(page_at(next), page_at(one.first), std::back_inserter(pages));
    std::ranges::move(one.pages, std::back_inserter(pages));
    next = one.first + one.count;
  }
  std::move(page_at(next), pages_.end(), std::back_inserter(pages));
  pages_.swap(pages);
  for (; !pages.empty(); pages.pop_back()) budget.spend(2);
}

}  // namespace redraft::json
