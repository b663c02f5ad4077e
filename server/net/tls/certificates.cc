#include "server/net/tls/certificates.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "server/net/say.h"
#include "server/net/tls/directives.h"
#include "server/replica/settings/config_files.h"

namespace redraft::net::tls {
namespace {

// Returns a text that changes whenever one of the files, or a file in tls-ca-cert-dir, is written or replaced.
std::string state_of_files(const Options& options) {
  std::string state;
  for (const std::string* path :
       {&options.cert_file, &options.key_file, &options.client_cert_file, &options.client_key_file,
        &options.ca_cert_file, &options.ca_cert_dir, &options.dh_params_file}) {
    state += replica::file_state(*path);
  }
  std::error_code error;  // a directory that cannot be listed adds nothing
  for (std::filesystem::directory_iterator entry(options.ca_cert_dir, error), end; !error && entry != end;
       entry.increment(error)) {
    state += replica::file_state(entry->path());
  }
  return state;
}

bool names_ca(std::string_view directive) {
  return directive.starts_with("tls-ca-cert-");
}

bool names_files(std::span<const std::string_view> directives) {
  return std::ranges::any_of(directives, [](std::string_view name) {
    return name.starts_with("tls-") && (name.ends_with("-file") || name.ends_with("-dir") || name.ends_with("-pass"));
  });
}

}  // namespace

Certificates::Loaded Certificates::read_files(const Options& options) {
  // Record the files' state before reading them, so that a file that changes during the read is reloaded later.
  std::string files = state_of_files(options);
  Loaded loaded{options, std::move(files), Context::read(options)};
  for (const Role role : {Role::kServer, Role::kNode, Role::kClient}) {
    std::string error = loaded.context ? try_role(**loaded.context, role) : "";
    if (!error.empty()) loaded.failures.emplace(role, std::move(error));
  }
  return loaded;
}

// A role in which the present certificates fail too is evidently not needed, unless it has just been turned on.
std::string Certificates::objection_to(const Loaded& loaded, bool has_new_roles) const {
  if (!loaded.context) return loaded.context.error().message;
  for (const Role role : roles_of(settings_)) {
    const auto failure = loaded.failures.find(role);
    if (failure != loaded.failures.end() && (has_new_roles || !failures_.contains(role))) return failure->second;
  }
  return (*loaded.context)->expired(std::time(nullptr));
}

void Certificates::install(Loaded loaded) {
  options_ = std::move(loaded.options);
  files_ = std::move(loaded.files);
  context_ = std::move(loaded.context).value();
  failures_ = std::move(loaded.failures);
  unfit_ = failures_.empty() ? "" : unfit_for_node(*context_, settings_);
  reload_error_.clear();
}

Status Certificates::read() {
  const bool needed = wanted(settings_);
  const Options options = options_of(settings_);
  if (!needed && options.cert_file.empty()) return Done{};
  Loaded loaded = read_files(options);
  if (!loaded.context) {
    if (needed) return loaded.context.error();
    say::warning("Cannot load the TLS certificates, so TLS connections from peers are refused: {}",
                 loaded.context.error().message);
    return Done{};
  }
  install(std::move(loaded));
  if (const std::string why = unfit_.empty() ? context_->expired(std::time(nullptr)) : unfit_; !why.empty()) {
    say::warning("Clients and peers may refuse TLS connections with this node: {}", why);
  }
  return Done{};
}

Status Certificates::read_changed(std::span<const std::string_view> changed) {
  const Options options = options_of(settings_);
  const bool new_names = names_files(changed);
  if (!wanted(settings_) && options.cert_file.empty()) {
    context_.reset();
    files_.clear();
    failures_.clear();
    unfit_.clear();
    reload_error_.clear();
    return Done{};
  }
  const bool has_new_roles = std::ranges::count(changed, "tls-cluster") != 0 && *settings_.find("tls-cluster") == "yes";
  if (context_ != nullptr && !new_names && options == options_ && (!has_new_roles || failures_.empty())) return Done{};
  Loaded loaded = read_files(options);
  if (!loaded.context) return loaded.context.error();
  // The certificate in use may have expired, and that must not block a change of other directives.
  if (new_names || loaded.files != files_ || (has_new_roles && !loaded.failures.empty())) {
    const Context& next = **loaded.context;
    // As in Redis, a command may name any CA, such as that of a server to migrate to.
    const bool changes_only_trust = context_ != nullptr && std::ranges::all_of(changed, names_ca) &&
                                    next.server_certificate().serial == context_->server_certificate().serial &&
                                    next.outgoing_certificate().serial == context_->outgoing_certificate().serial;
    std::string why = changes_only_trust ? next.expired(std::time(nullptr)) : objection_to(loaded, has_new_roles);
    if (!why.empty()) return invalid_input(std::move(why));
  }
  install(std::move(loaded));
  return Done{};
}

void Certificates::watch_files() {
  if (reloading_ && reader_->ready()) {
    reloading_ = false;
    for (std::optional<Loaded>& loaded : reader_->take()) finish_reload(std::move(loaded));
  }
  const std::uint32_t interval = reload_interval_s(settings_);
  if (interval == 0 || ++seconds_ < interval || reloading_) return;
  seconds_ = 0;
  std::vector<Reload> request(1, Reload{options_of(settings_), files_});
  if (request.front().options.cert_file.empty() && context_ == nullptr) return;
  if (!reader_) {
    reader_.emplace("certificates", nullptr, [](std::vector<Reload>&& reloads, Reader::Results& results) {
      for (const Reload& reload : reloads) {
        std::vector<std::optional<Loaded>> loaded(1);
        if (state_of_files(reload.options) != reload.files) loaded.front().emplace(read_files(reload.options));
        results.post(std::move(loaded));
      }
      return Reader::Again{};
    });
  }
  reloading_ = true;
  reader_->post(request);
}

void Certificates::finish_reload(std::optional<Loaded> loaded) {
  if (!loaded) return reload_error_.clear();
  if (loaded->options != options_of(settings_)) return;  // CONFIG SET has changed the options during the reload
  const std::string error = objection_to(*loaded, false);
  if (error.empty()) {
    install(std::move(*loaded));
    say::notice("Reloaded the TLS certificates");
  } else if (std::exchange(reload_error_, error) != error) {
    say::warning("Cannot reload the changed TLS certificates, keeping the old ones: {}", error);
  }
}

void Certificates::show(replica::local::ProcessView& view) const {
  view.has_tls_client_port = has_client_port(settings_);
  view.tls_reload_error = reload_error_;
  view.tls_role_error = unfit_;
  if (context_ == nullptr) return;
  const auto shown = [](const Certificate& certificate) {
    return replica::local::CertificateView{.serial = certificate.serial,
                                           .begins_s = static_cast<std::uint64_t>(certificate.begins_s),
                                           .ends_s = static_cast<std::uint64_t>(certificate.ends_s)};
  };
  view.server_certificate = shown(context_->server_certificate());
  if (context_->client_certificate()) view.client_certificate = shown(*context_->client_certificate());
  constexpr std::size_t kCasShownMax = 16;
  if (context_->trusted_cas().size() <= kCasShownMax) {
    view.tls_trust =
        fmt::format("server_ca={},client_ca={},trusted_cas={},checks_clients={:d}", context_->server_certificate().root,
                    peers_by_tls(settings_) ? context_->outgoing_certificate().root : "",
                    fmt::join(context_->trusted_cas(), "+"), client_auth_of(settings_) != ClientAuth::kNone);
  }
  if (context_->ca_certificate()) view.ca_certificate = shown(*context_->ca_certificate());
}

}  // namespace redraft::net::tls
