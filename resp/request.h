#pragma once

#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

namespace redraft::resp {

// Encodes a request as clients send it: a RESP array of bulk strings.
[[nodiscard]] std::string encode_request(std::span<const std::string_view> words);
[[nodiscard]] inline std::string encode_request(std::initializer_list<std::string_view> words) {
  return encode_request(std::span(words.begin(), words.size()));
}

}  // namespace redraft::resp
