#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/net/tls/context.h"
#include "server/net/tls/roles.h"
#include "server/net/worker.h"
#include "server/replica/local/node_view.h"
#include "server/replica/settings/settings.h"

namespace redraft::net::tls {

// Holds the node's TLS context, which all ports and outgoing connections use, and replaces it at run time. The old
// context stays in force if the new files cannot be loaded, or their certificate is not currently valid or fails in one
// of its roles. Use it only on the main loop's thread; other threads get the context through SharedSettings.
class Certificates {
 public:
  // `settings` outlives this object.
  explicit Certificates(const replica::Settings& settings) : settings_(settings) {}

  // Loads the files at startup. An expired certificate is only logged, because the cluster may need this node for its
  // quorum. Files that cannot be loaded are an error only if a port or tls-cluster needs them.
  [[nodiscard]] Status read();
  // Reloads the certificates if needed, after CONFIG SET has changed the directives in `changed`.
  [[nodiscard]] Status read_changed(std::span<const std::string_view> changed);
  // Implements tls-auto-reload-interval; call it once a second. The files are read on another thread. Files that were
  // rejected are tried again at every interval, since a certificate may become valid or a file readable.
  void watch_files();

  // Returns the current TLS context, or null if the node has no certificates.
  [[nodiscard]] const Context* get() const { return context_.get(); }
  [[nodiscard]] const std::shared_ptr<const Context>& shared() const { return context_; }
  void show(replica::local::ProcessView& view) const;

 private:
  struct Reload {
    Options options;
    std::string files;  // inodes, sizes and modification times of the certificate files in use
  };
  struct Loaded {
    Options options;
    std::string files;
    Result<std::unique_ptr<const Context>> context;
    std::map<Role, std::string> failures = {};  // the roles in which the context does not work, with the reasons
  };
  using Reader = Worker<Reload, std::optional<Loaded>>;  // no result if the files are unchanged

  [[nodiscard]] static Loaded read_files(const Options& options);
  [[nodiscard]] std::string objection_to(const Loaded& loaded, bool has_new_roles) const;
  void install(Loaded loaded);
  void finish_reload(std::optional<Loaded> loaded);

  const replica::Settings& settings_;
  Options options_;    // the options with which `context_` was loaded
  std::string files_;  // inodes, sizes and modification times of the files from which `context_` was loaded
  std::shared_ptr<const Context> context_;
  std::map<Role, std::string> failures_;  // of `context_`
  std::string unfit_;                     // why this node cannot work with the certificates that it has started with
  std::string reload_error_;              // why the changed files could not be loaded; empty after a success
  std::optional<Reader> reader_;
  bool reloading_ = false;     // `reader_` has not answered yet
  std::uint32_t seconds_ = 0;  // seconds since the last reload began
};

}  // namespace redraft::net::tls
