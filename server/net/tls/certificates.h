#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/net/tls/context.h"
#include "server/net/worker.h"
#include "server/replica/local/node_view.h"
#include "server/replica/settings.h"

namespace redraft::net::tls {

// The certificates, keys and rules that count now, and how they are replaced while the node runs. What is new and does
// not fit, or has expired, leaves the old ones in force. Lives on a loop's thread.
class Certificates {
 public:
  // `settings` outlives it.
  explicit Certificates(const replica::Settings& settings) : settings_(settings) {}

  // At start. A certificate that has expired is only told then: a node that refused to start would leave its cluster
  // alone. So are broken ones where nothing needs them: peers may begin to.
  [[nodiscard]] Status read();
  // CONFIG SET has changed these directives.
  [[nodiscard]] Status read_changed(std::span<const std::string_view> changed);
  // Once a second, for tls-auto-reload-interval: files are looked at and read on a thread of their own.
  void watch_files();

  // Null while nothing is encrypted.
  [[nodiscard]] const Context* get() const { return context_.get(); }
  void show(replica::local::ProcessView& view) const;

 private:
  struct Look {
    Options options;
    std::string known;  // the files as they were read last
  };
  struct Found {
    Options options;
    std::string files;
    Result<std::unique_ptr<const Context>> context;
  };
  using Reader = Worker<Look, Found>;

  [[nodiscard]] static Found read_files(const Options& options);
  void take(Found found);

  const replica::Settings& settings_;
  Options options_;    // that `context_` was read with
  std::string files_;  // and their state, whether or not they could be used
  std::unique_ptr<const Context> context_;
  std::optional<Reader> reader_;
  std::uint32_t seconds_ = 0;  // since the files were looked at
};

}  // namespace redraft::net::tls
