#include "server/http/exposition.h"

#include <array>
#include <cmath>
#include <cstdio>

#include "base/check.h"
#include "base/plain_text.h"

namespace redraft::http {
namespace {

std::string digits(double value) {
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  std::array<char, 40> text{};
  const bool whole = value >= 0 && value < 1e15 && value == static_cast<double>(static_cast<std::uint64_t>(value));
  const int size = std::snprintf(text.data(), text.size(), whole ? "%.0f" : "%.10g", value);
  return {text.data(), static_cast<std::size_t>(size)};
}

}  // namespace

void Exposition::family(std::string_view name, std::string_view type, std::string_view help) {
  ensure(!name.empty() && !help.empty(), "a metric has a name and a help text");
  ensure(type == "gauge" || type == "counter" || type == "histogram" || type == "summary" || type == "untyped",
         "a metric has one of Prometheus' types");
  name_ = name;
  heading_ = "# HELP " + name_ + " " + std::string(help) + "\n# TYPE " + name_ + " " + std::string(type) + "\n";
  series_.clear();
}

void Exposition::add(std::string_view suffix, const std::vector<Label>& labels, double value) {
  ensure(!name_.empty(), "a sample follows its metric family");
  std::string series = name_ + std::string(suffix);
  char before = '{';
  for (const auto& [name, text] : labels) {
    series += before;
    series += name;
    series += "=\"";
    for (const char c : plain_text(text)) {
      if (c == '"' || c == '\\') series += '\\';
      series += c;
    }
    series += '"';
    before = ',';
  }
  if (!labels.empty()) series += '}';
  if (!series_.insert(series).second) return;
  result_ += heading_;
  heading_.clear();
  result_ += series + ' ' + digits(value) + '\n';
}

void Exposition::histogram(Labels labels, const Buckets& buckets, double count, double sum) {
  std::vector<Label> all(labels);
  all.emplace_back("le", "");
  for (const auto& [bound, samples] : buckets) {
    const std::string text = digits(bound);
    all.back().second = text;
    add("_bucket", all, samples);
  }
  all.back().second = "+Inf";
  add("_bucket", all, count);
  add("_sum", labels, sum);
  add("_count", labels, count);
}

void Exposition::summary(Labels labels, const Buckets& quantiles, double count, double sum) {
  std::vector<Label> all(labels);
  all.emplace_back("quantile", "");
  for (const auto& [quantile, value] : quantiles) {
    const std::string text = digits(quantile);
    all.back().second = text;
    add({}, all, value);
  }
  add("_sum", labels, sum);
  add("_count", labels, count);
}

}  // namespace redraft::http
