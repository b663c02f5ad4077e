// Compares FT.SEARCH with KNN, from parsing to the reply, with the brute-force search of hnswlib. The two alternate on
// the same queries, and must find the same neighbours.
//
//   knn_bench [VECTORS [DIMENSION]]

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <ctime>
#include <exception>
#include <string>
#include <vector>

#include "base/random.h"
#include "resp/number.h"
#include "resp/writer.h"
#include "server/search/index/index.h"
#include "server/search/vector/kernels.h"
#include "server/store/store.h"
#include "tests/bench/knn/reference.h"

namespace redraft::search {
namespace {

constexpr std::size_t kNeighbours = 10;
constexpr std::size_t kQueries = 31;
constexpr std::size_t kSliceSteps = 20'000;

double cpu_ms() {
  return 1000.0 * static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
}

double median(std::vector<double> numbers) {
  std::ranges::sort(numbers);
  return numbers[numbers.size() / 2];
}

std::vector<float> random_unit_vector(std::size_t dimension, Random& random) {
  std::vector<float> vector(dimension);
  float squares = 0;
  for (float& element : vector) {
    element = static_cast<float>(random.below(1 << 20)) / (1 << 19) - 1;
    squares += element * element;
  }
  for (float& element : vector) element /= std::sqrt(squares);
  return vector;
}

std::string_view blob_of(const std::vector<float>& vector) {
  return {reinterpret_cast<const char*>(vector.data()), vector.size() * sizeof(float)};
}

std::string key_of(std::size_t label) {
  return std::string("v:").append(std::to_string(label));
}

std::string search(Index& index, store::Store& store, const std::vector<float>& query) {
  const std::string text = std::string("*=>[KNN ").append(std::to_string(kNeighbours)).append(" @v $q AS d]");
  const std::vector<std::string_view> command = {"FT.SEARCH", "i", text, "NOCONTENT",    "SORTBY",  "d",
                                                 "PARAMS",    "2", "q",  blob_of(query), "DIALECT", "2"};
  const std::unique_ptr<Request> request = parse_search(index.definition(), command).value();
  const std::unique_ptr<Scan> scan = request->begin_sole_scan();
  for (Progress progress = Progress::kMore; progress == Progress::kMore;) {
    store.begin_read(0);
    progress = scan->advance(index, store, kSliceSteps).value();
    ensure(!store.end_read(), "no key expires");
  }
  const std::unique_ptr<Merge> merge = request->begin_merge({scan->take_result()});
  while (merge->advance(kSliceSteps).value() == Progress::kMore) {
  }
  std::string reply;
  resp::Writer writer(reply, resp::Writer::Protocol::kResp2);
  merge->write(writer, SIZE_MAX);
  return reply;
}

void compare(const char* metric, std::size_t vectors, std::size_t dimension) {
  const std::string dimension_text = std::to_string(dimension);
  const std::vector<std::string_view> create = {
      "FT.CREATE",       "i",   "SCHEMA", "v", "VECTOR", "FLAT", "6", "TYPE", "FLOAT32", "DIM", dimension_text,
      "DISTANCE_METRIC", metric};
  store::NoBreather breather;
  store::Store store({});
  Index index(parse_create(create).value(), breather);
  ReferenceSearch reference(dimension, vectors, std::string_view(metric) == "L2");
  Random random(38);
  for (std::size_t label = 0; label < vectors; ++label) {
    const std::vector<float> vector = random_unit_vector(dimension, random);
    const std::string key = key_of(label);
    store.create_hash(0, key).set("v", blob_of(vector));
    index.update(store, key, store.peek(0, key));
    reference.add(vector.data(), label);
  }

  std::vector<double> ours, theirs;
  for (std::size_t i = 0; i < kQueries; ++i) {
    const std::vector<float> query = random_unit_vector(dimension, random);
    const double start = cpu_ms();
    const std::string reply = search(index, store, query);
    const double between = cpu_ms();
    const std::vector<std::size_t> labels = reference.nearest(query.data(), kNeighbours);
    theirs.push_back(cpu_ms() - between);
    ours.push_back(between - start);
    // The sums differ in their last bits, which may replace the farthest neighbour.
    const auto is_found = [&](std::size_t label) { return reply.find(key_of(label) + "\r\n") != std::string::npos; };
    ensure(std::all_of(labels.begin(), labels.end() - 1, is_found), "both searches find the same neighbours");
  }
  std::printf("%-6s  redraft %7.2f ms  hnswlib %7.2f ms  speed ratio %.2f\n", metric, median(ours), median(theirs),
              median(theirs) / median(ours));
}

}  // namespace
}  // namespace redraft::search

int main(int argc, char** argv) try {
  using namespace redraft;
  const std::uint64_t vectors = argc > 1 ? resp::parse_uint64(argv[1]).value_or(0) : 100'000;
  const std::uint64_t dimension = argc > 2 ? resp::parse_uint64(argv[2]).value_or(0) : 768;
  if (argc > 3 || vectors < search::kNeighbours || dimension < 2 || dimension > search::kVectorDimensionMax) {
    std::fputs("usage: knn_bench [VECTORS [DIMENSION]]\n", stderr);
    return 2;
  }
  std::printf("%zu vectors of %zu FLOAT32, %s kernels, median CPU time of %zu queries\n", vectors, dimension,
              std::string(search::best_kernels().name).c_str(), search::kQueries);
  for (const char* metric : {"L2", "COSINE"}) search::compare(metric, vectors, dimension);
} catch (const std::exception& error) {
  std::fprintf(stderr, "knn_bench: %s\n", error.what());
  return 1;
}
