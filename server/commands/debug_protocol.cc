#include "server/commands/debug_protocol.h"

#include "resp/number.h"
#include "server/commands/letter_case.h"

namespace redraft::commands {

void answer_debug_protocol(std::string_view type, resp::Writer& reply) {
  const auto is = [type](std::string_view name) { return equals_ignoring_case(type, name); };
  if (is("string")) return reply.bulk("Hello World");
  if (is("integer")) return reply.integer(12345);
  if (is("double")) return reply.number(3.141);
  if (is("null")) return reply.null();
  if (is("array") || is("set")) {
    is("array") ? reply.array(3) : reply.set(3);
    for (std::int64_t i = 0; i < 3; ++i) reply.integer(i);
    return;
  }
  if (is("map")) {
    reply.map(3);
    for (std::int64_t i = 0; i < 3; ++i) {
      reply.integer(i);
      reply.boolean(i == 1);
    }
    return;
  }
  if (is("attrib")) {
    if (reply.resp3()) {
      reply.attribute(1);
      reply.bulk("key-popularity");
      reply.array(2);
      reply.bulk("key:123");
      reply.integer(90);
    }
    return reply.bulk("Some real reply following the attribute");
  }
  if (is("push")) {
    if (!reply.resp3()) return reply.error("ERR Push messages are only supported in RESP3");
    reply.push(2);
    reply.bulk("server-cpu-usage");
    reply.integer(42);
    return reply.bulk("Some real reply following the push reply");
  }
  if (is("true")) return reply.boolean(true);
  if (is("false")) return reply.boolean(false);
  if (is("verbatim")) return reply.verbatim("txt", "This is a verbatim\nstring");
  if (is("bignum")) return reply.big_number("1234567999999999999999999999999999999");
  reply.error(
      "ERR Wrong protocol type name. Please use one of the following: "
      "string|integer|double|null|array|set|map|attrib|push|verbatim|true|false|bignum");
}

std::optional<std::uint64_t> read_debug_sleep_us(std::string_view seconds, resp::Writer& reply) {
  constexpr double kLongest_s = 3600;
  const std::optional<double> number = resp::parse_double(seconds);
  if (number && *number >= 0 && *number <= kLongest_s) return static_cast<std::uint64_t>(*number * 1e6);
  reply.error("ERR value is not a valid float");
  return std::nullopt;
}

}  // namespace redraft::commands
