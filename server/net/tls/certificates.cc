#include "server/net/tls/certificates.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>
#include <vector>

#include "server/net/say.h"
#include "server/net/tls/directives.h"

namespace redraft::net::tls {
namespace {

// Differs once a file was written or replaced.
std::string state_of_files(const Options& options) {
  std::string state;
  const std::array<const std::string*, 7> paths{
      &options.cert_file,    &options.key_file,    &options.client_cert_file, &options.client_key_file,
      &options.ca_cert_file, &options.ca_cert_dir, &options.dh_params_file};
  for (const std::string* path : paths) {
    struct stat file {};
    if (path->empty() || stat(path->c_str(), &file) != 0) {
      state += "none ";
      continue;
    }
    state += std::to_string(file.st_ino) + ':' + std::to_string(file.st_size) + ':' +
             std::to_string(file.st_mtim.tv_sec) + '.' + std::to_string(file.st_mtim.tv_nsec) + ' ';
  }
  return state;
}

bool names_files(std::span<const std::string_view> directives) {
  return std::ranges::any_of(directives, [](std::string_view name) {
    return name.starts_with("tls-") && (name.ends_with("-file") || name.ends_with("-dir") || name.ends_with("-pass"));
  });
}

}  // namespace

Certificates::Found Certificates::read_files(const Options& options) {
  std::string files = state_of_files(options);  // first: what is written meanwhile is read again
  return {options, std::move(files), Context::read(options)};
}

void Certificates::take(Found found) {
  options_ = std::move(found.options);
  files_ = std::move(found.files);
  context_ = std::move(found.context).value();
}

Status Certificates::read() {
  const bool needed = wanted(settings_);
  const Options options = options_of(settings_);
  if (!needed && options.cert_file.empty()) return Done{};
  Found found = read_files(options);
  if (!found.context) {
    if (needed) return found.context.error();
    say::warning("Peers that speak TLS are refused: {}", found.context.error().message);
    return Done{};
  }
  take(std::move(found));
  if (const std::string expired = context_->expired(std::time(nullptr)); !expired.empty()) {
    say::warning("Others may refuse this node: {}", expired);
  }
  return Done{};
}

Status Certificates::read_changed(std::span<const std::string_view> changed) {
  Options options = options_of(settings_);
  const bool new_files = names_files(changed);
  if (!wanted(settings_) && options.cert_file.empty()) return Done{};
  if (context_ != nullptr && !new_files && options == options_) return Done{};
  Found found = read_files(options);
  if (!found.context) return found.context.error();
  const std::string expired = new_files ? (*found.context)->expired(std::time(nullptr)) : std::string();
  if (!expired.empty()) return Error{ErrorCode::kInvalid, expired};
  take(std::move(found));
  return Done{};
}

void Certificates::watch_files() {
  if (reader_ && reader_->ready()) {
    for (Found& found : reader_->take()) {
      if (found.options != options_of(settings_)) continue;  // CONFIG SET was faster
      std::string trouble =
          found.context ? (*found.context)->expired(std::time(nullptr)) : found.context.error().message;
      if (trouble.empty()) {
        take(std::move(found));
        say::notice("The certificates were read again");
      } else {
        files_ = std::move(found.files);  // told once
        say::warning("The certificates have changed and are not used: {}", trouble);
      }
    }
  }
  const std::uint32_t interval = reload_interval_s(settings_);
  if (interval == 0 || context_ == nullptr || ++seconds_ < interval) return;
  seconds_ = 0;
  if (!reader_) {
    reader_.emplace("certificates", nullptr, [](std::vector<Look>&& looks, Reader::Results& results) {
      for (const Look& look : looks) {
        if (state_of_files(look.options) == look.known) continue;
        std::vector<Found> found;
        found.push_back(read_files(look.options));
        results.post(std::move(found));
      }
      return Reader::Again{};
    });
  }
  std::vector<Look> look(1, Look{options_of(settings_), files_});
  reader_->post(look);
}

void Certificates::show(replica::local::ProcessView& view) const {
  if (context_ == nullptr) return;
  const auto shown = [](const Certificate& certificate) {
    return replica::local::CertificateView{certificate.serial, static_cast<std::uint64_t>(certificate.ends_s)};
  };
  view.server_certificate = shown(context_->server_certificate());
  if (context_->client_certificate()) view.client_certificate = shown(*context_->client_certificate());
  if (context_->ca_certificate()) view.ca_certificate = shown(*context_->ca_certificate());
}

}  // namespace redraft::net::tls
