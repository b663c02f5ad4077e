#pragma once

#include <cstdint>
#include <initializer_list>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace redraft::http {

// Writes Prometheus' text format, version 0.0.4. Label values may contain arbitrary bytes (plain_text.h).
class Exposition {
 public:
  using Label = std::pair<std::string_view, std::string_view>;
  using Labels = std::initializer_list<Label>;
  // Pairs of an upper bound and the number of samples that do not exceed it, in ascending order.
  using Buckets = std::vector<std::pair<double, double>>;

  // Starts a metric family. The following samples belong to it, until the next call. A family without samples is
  // omitted.
  void family(std::string_view name, std::string_view type, std::string_view help);
  void sample(Labels labels, double value) { add({}, labels, value); }
  void sample(double value) { add({}, {}, value); }
  void histogram(Labels labels, const Buckets& buckets, double count, double sum);
  void summary(Labels labels, const Buckets& quantiles, double count, double sum);

  [[nodiscard]] const std::string& result() const { return result_; }

 private:
  void add(std::string_view suffix, const std::vector<Label>& labels, double value);

  std::string name_;
  std::string heading_;           // the family's header, until its first sample is written
  std::set<std::string> series_;  // the series of the current family; Prometheus rejects a page with a duplicate
  std::string result_;
};

}  // namespace redraft::http
