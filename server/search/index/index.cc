#include "server/search/index/index.h"

#include <utility>

#include "server/search/index/index_data.h"

namespace redraft::search {

Index::Index(Definition definition, store::Breather& breather)
    : data_(std::make_unique<IndexData>(std::move(definition), breather)) {}

Index::~Index() = default;

const Definition& Index::definition() const {
  return data_->definition();
}

void Index::update(const store::Store& store, std::string_view name, const store::Key* key) {
  data_->update(store, name, key);
}

bool Index::contains(std::string_view name) const {
  return data_->find(name) != nullptr;
}

std::uint64_t Index::document_count() const {
  return data_->counts().indexed;
}

std::size_t Index::memory() const {
  return sizeof(IndexData) + data_->document_memory() + data_->fields().memory();
}

Graph* Index::graph(std::size_t field) {
  return data_->fields()[field].graph.get();
}

void ExactQueries::hide_graphs(bool hidden) {
  for (std::size_t field = 0; field < index_.definition().fields.size(); ++field) {
    if (Graph* const graph = index_.graph(field)) graph->set_hidden(hidden);
  }
}

bool Index::free_some(std::size_t steps) {
  return data_->free_some(steps);
}

}  // namespace redraft::search
