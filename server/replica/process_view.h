#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

namespace redraft::replica::local {

// Describes a TLS certificate, for INFO.
struct CertificateView {
  std::string serial = "none";
  std::uint64_t begins_s = 0;  // the start of the validity period, as Unix time; `ends_s` is the expiry
  std::uint64_t ends_s = 0;
};

// The operating system's figures for this process. The host reads them at most once a second; unread values are zero.
struct ProcessView {
  std::uint64_t process_id = 0;
  std::string executable;   // absolute path
  std::string system_name;  // "Linux 6.1.0-18-amd64 x86_64"
  std::string compiler_version;
  std::string build_id;
  std::string allocator = "libc";
  std::uint64_t resident_bytes = 0;
  std::uint64_t system_memory_bytes = 0;
  std::uint64_t usable_memory_bytes = 0;  // the machine's memory, or a lower limit of the control group or of ulimit
  std::uint64_t mappable_bytes = UINT64_MAX;  // the address space that ulimit leaves for new mappings
  std::uint64_t allocator_allocated_bytes = 0;
  // The resident memory without files, and without the free pages that the allocator can return at any time.
  std::uint64_t footprint_bytes = 0;
  std::uint64_t fragmented_bytes = 0;  // the part of it that is free, but only for blocks of certain sizes
  std::uint64_t user_cpu_us = 0;
  std::uint64_t system_cpu_us = 0;
  std::uint64_t kept_sockets = 0;    // cached connections to other servers, for the next MIGRATE
  std::uint64_t disk_bytes = 0;      // size of the data directory, up to a few seconds old
  std::uint64_t snapshot_bytes = 0;  // the part of disk_bytes that snapshots use
  std::uint64_t disk_free_bytes = 0;
  std::uint64_t snapshot_s = 0;        // when the newest snapshot was written, as Unix time; 0 if there is none
  std::uint16_t public_http_port = 0;  // http-port, if it is reachable from wherever the client port is
  CertificateView server_certificate;
  CertificateView client_certificate;
  CertificateView ca_certificate;
  bool has_tls_client_port = false;
  std::string tls_reload_error;  // why changed certificate files could not be loaded
  std::string tls_role_error;    // why the certificates in use do not work between nodes
  std::string tls_trust;         // the ids of the CAs that it uses and trusts, as "name=value,..."
  std::string proxy_error;       // why the proxy port cannot serve new clients

  [[nodiscard]] std::uint64_t used_bytes() const {
    return allocator_allocated_bytes != 0 ? allocator_allocated_bytes : resident_bytes;
  }
  [[nodiscard]] std::uint64_t free_bytes() const {
    return usable_memory_bytes - std::min(usable_memory_bytes, footprint_bytes);
  }
  // Returns the memory that the data leave free (docs/operate/sizing.md).
  [[nodiscard]] std::uint64_t reserve_bytes() const {
    constexpr std::uint64_t kReserveMin = std::uint64_t{128} << 20;
    return std::min(std::max(usable_memory_bytes / 8, kReserveMin), usable_memory_bytes / 2);
  }
};

}  // namespace redraft::replica::local
