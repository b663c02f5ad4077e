#pragma once

#include <cstdint>
#include <string>

namespace redraft::net {

// Returns the number of bytes that the process has allocated, or 0 without jemalloc, which only the release executable
// links.
[[nodiscard]] std::uint64_t allocated_bytes();

// Returns the address space that jemalloc has mapped, whether it is in use or not, or 0 without jemalloc. The figure is
// as recent as the last call of `allocated_bytes`.
[[nodiscard]] std::uint64_t heap_address_space();

// Return the bytes of the pages that hold allocations, of jemalloc's own data, and of both with the freed pages that it
// keeps. They are as recent as that figure.
[[nodiscard]] std::uint64_t active_bytes();
[[nodiscard]] std::uint64_t metadata_bytes();
[[nodiscard]] std::uint64_t heap_resident_bytes();

// jemalloc keeps freed pages for ten seconds, and a container's limit counts them. `return_free_pages` returns them to
// the system if the process, with `coming` more bytes, has used half of the memory that was free after the last time,
// or is close to its limit. It takes one system call otherwise, and allocates nothing. Any thread may call it.
void set_usable_memory(std::uint64_t bytes);
void return_free_pages(std::uint64_t coming = 0);
// Returns the resident memory that is not backed by files.
[[nodiscard]] std::uint64_t anonymous_bytes();

// Returns "jemalloc-" with its version, or "libc".
[[nodiscard]] std::string allocator_name();

// Returns jemalloc's report for MEMORY MALLOC-STATS, or an empty string without jemalloc.
[[nodiscard]] std::string allocator_report();

// Starts jemalloc's background thread, which returns freed memory to the system. Without that thread, jemalloc returns
// memory only during allocations, so a node that installed a snapshot and then went idle would keep the memory of its
// old data. Call this after the process's last fork.
void free_memory_in_background();

}  // namespace redraft::net
