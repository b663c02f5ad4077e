#pragma once

#include <hiredis/hiredis.h>

#include <string_view>

#include "server/node_link/node_link.h"

namespace redraft::http {

using node_link::Reply;
using node_link::Words;

// The text of a string, status or error; empty for any other reply.
[[nodiscard]] inline std::string_view text_of(const redisReply* reply) {
  const bool is_text = reply != nullptr && (reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS ||
                                            reply->type == REDIS_REPLY_ERROR);
  return is_text ? std::string_view(reply->str, static_cast<std::size_t>(reply->len)) : std::string_view();
}

// Returns an element of an array reply, or nullptr if there is no such element.
[[nodiscard]] inline const redisReply* element(const redisReply* reply, std::size_t place) {
  const bool has_it = reply != nullptr && reply->type == REDIS_REPLY_ARRAY && place < reply->elements;
  return has_it ? reply->element[place] : nullptr;
}

[[nodiscard]] inline std::size_t size_of(const redisReply* reply) {
  return reply != nullptr && reply->type == REDIS_REPLY_ARRAY ? reply->elements : 0;
}

[[nodiscard]] inline double number_of(const redisReply* reply) {
  return reply != nullptr && reply->type == REDIS_REPLY_INTEGER ? static_cast<double>(reply->integer) : 0;
}

[[nodiscard]] inline bool is_error(const redisReply* reply) {
  return reply == nullptr || reply->type == REDIS_REPLY_ERROR;
}

}  // namespace redraft::http
