#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>

#include "resp/writer.h"
#include "server/search/aggregate/arena.h"
#include "server/search/aggregate/columns.h"
#include "server/search/aggregate/stage.h"

namespace redraft::search::aggregate {

// The last stage. It renders each row as it arrives, so that writing a reply, which is not sliced, only copies bytes.
class ReplyRows final : public Stage {
 public:
  // Both arguments must outlive the object.
  ReplyRows(const Layout& layout, Budget& budget);

  void push(Row row) override;

  // Writes a reply with the next rows, and removes them.
  void write(resp::Writer& reply, std::uint64_t total, std::size_t rows_max);
  [[nodiscard]] std::size_t size() const { return rows_.size(); }

 private:
  // The names and values of a row. The two protocols differ only in how they write null.
  struct Rendered {
    std::size_t pairs = 0;
    std::string_view resp2;
    std::string_view resp3;
  };

  // Fills `text_`, and returns the number of pairs.
  std::size_t render(const Row& row, resp::Writer::Protocol protocol);

  const Layout& layout_;
  Budget& budget_;
  std::set<std::string_view> names_;  // the fields that LOAD * does not show
  std::string text_;
  Arena arena_;
  std::deque<Rendered> rows_;
};

}  // namespace redraft::search::aggregate
