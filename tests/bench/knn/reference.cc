#include "tests/bench/knn/reference.h"

#include <hnswlib/hnswlib.h>

struct ReferenceSearch::State {
  State(std::size_t dimension, std::size_t capacity, bool squared_distance)
      : l2(dimension),
        inner_product(dimension),
        search(squared_distance ? static_cast<hnswlib::SpaceInterface<float>*>(&l2) : &inner_product, capacity) {}

  hnswlib::L2Space l2;
  hnswlib::InnerProductSpace inner_product;
  hnswlib::BruteforceSearch<float> search;
};

ReferenceSearch::ReferenceSearch(std::size_t dimension, std::size_t capacity, bool squared_distance)
    : state_(std::make_unique<State>(dimension, capacity, squared_distance)) {}

ReferenceSearch::~ReferenceSearch() = default;

void ReferenceSearch::add(const float* vector, std::size_t label) {
  state_->search.addPoint(vector, label);
}

std::vector<std::size_t> ReferenceSearch::nearest(const float* query, std::size_t count) const {
  auto found = state_->search.searchKnn(query, count);
  std::vector<std::size_t> labels(found.size());
  for (; !found.empty(); found.pop()) labels[found.size() - 1] = found.top().second;
  return labels;
}
