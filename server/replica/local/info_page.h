#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "server/replica/local/handlers.h"
#include "server/replica/local/node_view.h"
#include "server/replica/statistics.h"

namespace redraft::replica::local {

[[nodiscard]] std::string fixed(double value, int decimals);
// Returns a size as in `used_memory_human`.
[[nodiscard]] std::string human(std::uint64_t bytes);

// Builds the reply of INFO, with one function per section.
class Info {
 public:
  explicit Info(LocalContext& context)
      : context_(context), view_(view_with_usage(context)), statistics_(context.actions.statistics()) {}

  void server();
  void clients();
  void memory();
  void persistence();
  void archive();
  void stats();
  void replication();
  void cpu();
  void modules();
  void tls();
  void commandstats();
  void errorstats();
  void latencystats();
  void cluster();
  void keyspace();
  void keysizes();
  void hotkeys();
  void raft();
  void nodes();
  void proxies();
  void secrets();
  void search();
  void shards();
  void stages();

  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  void section(std::string_view title) {
    if (!text_.empty()) text_ += "\r\n";
    text_ += "# ";
    text_ += title;
    text_ += "\r\n";
  }
  void field(std::string_view name, std::string_view value) {
    text_ += name;
    text_ += ':';
    text_ += value;
    text_ += "\r\n";
  }
  void number(std::string_view name, std::uint64_t value) { field(name, std::to_string(value)); }
  void zeros(std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) field(name, "0");
  }
  void size(std::string_view name, std::uint64_t bytes);
  [[nodiscard]] std::uint64_t setting_number(std::string_view name) const {
    std::uint64_t value = 0;
    for (const char c : setting_text(context_, name)) {
      if (c >= '0' && c <= '9') value = value * 10 + static_cast<std::uint64_t>(c - '0');
    }
    return value;
  }
  void redis_replicas();
  void pipeline_stats();
  void slowlog_stats();
  void replicas();
  void source();

  LocalContext& context_;
  const NodeView view_;
  const Statistics& statistics_;
  std::string text_;
};

}  // namespace redraft::replica::local
