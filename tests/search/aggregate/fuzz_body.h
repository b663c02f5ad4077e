#pragma once

#include <array>
#include <string>
#include <string_view>

#include "tests/search/aggregate/sharded_keys.h"

namespace redraft::search::aggregate {

// Runs arbitrary bytes as a pipeline and as a shard's partial result, and ends the process if a property fails.
class AggregateFuzzer {
 public:
  static constexpr auto kPipelines = std::to_array<std::string_view>({
      "LOAD;*;SORTBY;2;@n;DESC;MAX;3",
      "LOAD;4;__key;t;AS;u;FILTER;exists(@u);APPLY;split(@u, ',', ' ');AS;l;GROUPBY;1;@l;"
      "REDUCE;TOLIST;1;@__key;REDUCE;AVG;1;@n",
      "FILTER;exists(@t) && exists(@n);APPLY;format('%s:%s', upper(substr(@t, -2, 1)), @n ^ 2 % 7);AS;f;"
      "FILTER;!contains(@f, \"x\") || @n >= -1.5e1",
      "FILTER;exists(@n) && @n < 9;APPLY;parsetime(timefmt(@n * 1e9, '%c %-j %V'), '%c');"
      "SORTBY;1;@t;LIMIT;1;2;WITHCURSOR;COUNT;2",
      "APPLY;case(exists(@n), geodistance(@n, @n, '1,2'), month(0));AS;g;GROUPBY;0;REDUCE;QUANTILE;2;@g;0.5",
      "GROUPBY;1;@t;REDUCE;FIRST_VALUE;4;@n;BY;@t;DESC;AS;f;REDUCE;RANDOM_SAMPLE;2;@n;2;AS;r;SORTBY;2;@r;@f",
  });

  AggregateFuzzer() {
    for (ShardedKeys* keys : {&one_, &three_}) {
      keys->limits.row_steps = 10'000;
      keys->set_hash("a", {{"n", "1.5"}, {"t", "x, y"}});
      keys->set_hash("b", {{"n", "-3"}, {"t", "y"}});
      keys->set_hash("c", {{"n", "1e300"}});
      keys->set_hash("d", {{"t", std::string("\0z", 2)}});
    }
  }

  // With WITHCOUNT, the reply does not depend on the number of shards. Returns false if it is an error.
  bool run_pipeline(std::string_view bytes) {
    Words words = words_of(std::string("*;WITHCOUNT;").append(bytes), ';');
    std::erase_if(words, [](const std::string& word) { return is_word(word, "WITHOUTCOUNT"); });
    const std::string reply = one_.run(words);
    const std::string sharded = three_.run(words);
    const bool accepted = reply.starts_with('[');
    ensure(accepted == sharded.starts_with('[') && (!accepted || reply == sharded), "shards do not change a reply");
    return accepted;
  }

  // A merge either fails or writes one well-formed reply. Returns false if it fails.
  bool run_partial_result(std::size_t pipeline, std::string_view bytes) {
    const std::unique_ptr<Request> request = request_for(pipeline);
    const Result<std::unique_ptr<Merge>> merge = one_.merge(*request, {std::string(bytes)});
    if (merge) write_page(**merge, SIZE_MAX, bytes.size() % 2 == 0);
    return merge.ok();
  }

  [[nodiscard]] std::string partial_result(std::size_t pipeline) {
    return one_.scan(*request_for(pipeline)).value().front();
  }

 private:
  std::unique_ptr<Request> request_for(std::size_t pipeline) const {
    return one_.parse(words_of(std::string("*;").append(kPipelines.at(pipeline % kPipelines.size())))).value();
  }

  ShardedKeys one_{"SCHEMA n NUMERIC t TAG", 1};
  ShardedKeys three_{"SCHEMA n NUMERIC t TAG", 3};
};

}  // namespace redraft::search::aggregate
