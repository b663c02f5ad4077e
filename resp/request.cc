#include "resp/request.h"

#include "resp/writer.h"

namespace redraft::resp {

std::string encode_request(std::span<const std::string_view> words) {
  std::string request;
  request.reserve(16 * (words.size() + 1));
  Writer writer(request, Writer::Protocol::kResp2);
  writer.array(words.size());
  for (const std::string_view word : words) writer.bulk(word);
  return request;
}

}  // namespace redraft::resp
