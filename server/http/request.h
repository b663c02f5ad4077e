#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace redraft::http {

struct Request {
  std::uint64_t number = 0;
  std::string path = {};
  std::vector<std::pair<std::string, std::string>> arguments = {};  // the query parameters, in order
};

struct Answer {
  unsigned status = 200;
  const char* type = "text/plain; charset=utf-8";
  std::string body = {};
  std::string_view static_body = {};  // used instead of `body` for text that outlives the server
};

}  // namespace redraft::http
