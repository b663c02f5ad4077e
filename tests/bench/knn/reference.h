#pragma once

#include <cstddef>
#include <memory>
#include <vector>

// The brute-force search of hnswlib. Only reference.cc is compiled with -O3 -march=native.
class ReferenceSearch {
 public:
  // Uses the inner product if `squared_distance` is false, which is how hnswlib serves cosine for unit vectors.
  ReferenceSearch(std::size_t dimension, std::size_t capacity, bool squared_distance);
  ~ReferenceSearch();

  void add(const float* vector, std::size_t label);
  // Returns the labels of the `count` nearest vectors, with the nearest first.
  [[nodiscard]] std::vector<std::size_t> nearest(const float* query, std::size_t count) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};
