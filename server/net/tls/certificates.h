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

// The node's one TLS context, which all ports and outgoing connections use, and its replacement at run time. New files
// that cannot be loaded, or whose certificate is not valid now, leave the old context in force. Lives on the main
// loop's thread; other threads get the context through SharedSettings.
class Certificates {
 public:
  // `settings` outlives this object.
  explicit Certificates(const replica::Settings& settings) : settings_(settings) {}

  // Loads the files at startup. An expired certificate is only logged, because the cluster may need this node for its
  // quorum. Files that cannot be loaded are an error only if a port or tls-cluster needs them.
  [[nodiscard]] Status read();
  // Reloads if needed after CONFIG SET has changed these directives.
  [[nodiscard]] Status read_changed(std::span<const std::string_view> changed);
  // Implements tls-auto-reload-interval; call it once a second. The files are read on another thread. Files that were
  // rejected are tried again at every interval, since a certificate may become valid or a file readable.
  void watch_files();

  // Null if the node has no certificates.
  [[nodiscard]] const Context* get() const { return context_.get(); }
  [[nodiscard]] const std::shared_ptr<const Context>& shared() const { return context_; }
  void show(replica::local::ProcessView& view) const;

 private:
  struct Reload {
    Options options;
    std::string files;  // the state of the files in force
  };
  struct Loaded {
    Options options;
    std::string files;
    Result<std::unique_ptr<const Context>> context;
  };
  using Reader = Worker<Reload, std::optional<Loaded>>;  // no result if the files are unchanged

  [[nodiscard]] static Loaded read_files(const Options& options);
  void install(Loaded loaded);
  void finish_reload(std::optional<Loaded> loaded);

  const replica::Settings& settings_;
  Options options_;    // `context_` was loaded with these options
  std::string files_;  // and from files in this state
  std::shared_ptr<const Context> context_;
  std::string reload_error_;  // why the changed files are not in force; empty if they are
  std::optional<Reader> reader_;
  bool reloading_ = false;     // `reader_` has not answered yet
  std::uint32_t seconds_ = 0;  // since the last reload began
};

}  // namespace redraft::net::tls
