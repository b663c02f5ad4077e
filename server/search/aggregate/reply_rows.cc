#include "server/search/aggregate/reply_rows.h"

#include <algorithm>

#include "server/search/aggregate/partial_result.h"

namespace redraft::search::aggregate {

ReplyRows::ReplyRows(const Layout& layout, Budget& budget) : layout_(layout), budget_(budget), arena_(budget) {
  names_.insert(layout.hidden_fields.begin(), layout.hidden_fields.end());
  for (const Column& column : layout.columns) names_.insert(column.name);
}

std::size_t ReplyRows::render(const Row& row, resp::Writer::Protocol protocol) {
  text_.clear();
  resp::Writer writer(text_, protocol);
  std::size_t pairs = 0;
  const auto write_pair = [&](std::string_view name, const Value& value) {
    writer.bulk(name);
    write_value(writer, value);
    ++pairs;
  };
  for (const Column& column : layout_.columns) {
    const Value& value = row.at(column.slot);
    if (!value.is_missing()) write_pair(column.name, value);
  }
  if (layout_.all_fields_slot) {
    const Value& all = row.at(*layout_.all_fields_slot);
    if (!all.is_array() || all.array().size() % 2 != 0 || !std::ranges::all_of(all.array(), &Value::is_string)) {
      budget_.fail(kMalformedResult);
      return 0;
    }
    for (std::size_t i = 0; i < all.array().size(); i += 2) {
      const std::string& name = all.array()[i].string();
      if (!names_.contains(name)) write_pair(name, all.array()[i + 1]);
    }
  }
  budget_.charge(2 * pairs, text_.size());
  return pairs;
}

void ReplyRows::push(Row row) {
  Rendered& rendered = rows_.emplace_back();
  budget_.hold(sizeof(Rendered));
  rendered.pairs = render(row, resp::Writer::Protocol::kResp2);
  rendered.resp2 = rendered.resp3 = arena_.copy(text_);
  if (!rendered.resp2.contains("$-1\r\n")) return;
  render(row, resp::Writer::Protocol::kResp3);
  rendered.resp3 = arena_.copy(text_);
}

void ReplyRows::write(resp::Writer& reply, std::uint64_t total, std::size_t rows_max) {
  const std::size_t count = std::min(rows_max, rows_.size());
  if (reply.resp3()) {
    reply.map(5);
    reply.simple("attributes");
    reply.array(0);
    reply.simple("format");
    reply.simple("STRING");
    reply.simple("results");
    reply.array(count);
  } else {
    reply.array(1 + count);
    reply.integer(static_cast<std::int64_t>(total));
  }
  for (std::size_t i = 0; i < count; ++i, rows_.pop_front()) {
    const Rendered& row = rows_.front();
    if (reply.resp3()) reply.raw("%2\r\n+extra_attributes\r\n");
    reply.map(row.pairs);
    reply.raw(reply.resp3() ? row.resp3 : row.resp2);
    if (reply.resp3()) reply.raw("+values\r\n*0\r\n");
  }
  budget_.release(count * sizeof(Rendered));
  if (reply.resp3()) {
    reply.simple("total_results");
    reply.integer(static_cast<std::int64_t>(total));
    reply.simple("warning");
    reply.array(0);
  }
}

}  // namespace redraft::search::aggregate
