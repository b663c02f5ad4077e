#pragma once

#include <gtest/gtest.h>

#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "resp/reply_reader.h"

namespace redraft::testing {

using KeySet = std::set<std::string>;

// Splits a command line at blanks.
inline std::vector<std::string> words_of(const std::string& line) {
  std::vector<std::string> words;
  std::istringstream from(line);
  for (std::string word; from >> word;) words.push_back(word);
  return words;
}

inline std::vector<resp::Reply> replies_in(std::string_view bytes) {
  std::vector<resp::Reply> replies;
  for (resp::ReplyRead read; (read = resp::read_reply(bytes)).outcome == resp::ReplyRead::Outcome::kReply;) {
    bytes.remove_prefix(read.consumed);
    replies.push_back(read.reply);
  }
  return replies;
}

// Returns the keys in the RESP2 reply of an FT.SEARCH with NOCONTENT that lists all of its matches.
inline KeySet found_keys(const resp::Reply& reply) {
  KeySet keys;
  if (reply.elements.empty()) {
    ADD_FAILURE() << "not the reply of a search: " << resp::to_string(reply);
    return keys;
  }
  for (std::size_t i = 1; i < reply.elements.size(); ++i) {
    EXPECT_TRUE(keys.insert(reply.elements[i].text).second) << reply.elements[i].text << " is found twice";
  }
  EXPECT_EQ(reply.elements[0].integer, static_cast<std::int64_t>(keys.size()));
  return keys;
}

inline KeySet found_keys(const std::string& bytes) {
  return found_keys(resp::read_reply(bytes).reply);
}

}  // namespace redraft::testing
