#pragma once

namespace redraft::net {

// Why the process ended, one status for each reason, so that whoever restarts it can tell a mistake in the
// configuration from a failing disk. Statuses are never reused; docs and service files may name them.
// The comments below are copied into docs/reference/errors.md.
enum class ExitStatus : int {
  kClean = 0,                 // The node was shut down on request.
  kConfiguration = 1,         // The command line, the configuration, an address or a port cannot be used.
  kDirectoryRefused = 2,      // The data directory is in use, is of another node or cluster, or has a newer format.
  kDiskFailed = 3,            // A write or sync of the Raft log or its metadata failed.
  kDirectoryCorrupt = 4,      // The data directory is corrupt, and no peer can repair it.
  kDirectoryUnavailable = 5,  // The data directory cannot be read, or has no space for the log at startup.
  // The node has to start again, after an audit found that its data has diverged or after `redraft-admin recover`, and
  // cannot restart itself because it read its configuration from standard input.
  kRebuild = 6,
  // With `supervised systemd`, the machine does not have an address of `bind` or `http-bind` yet. Otherwise that is
  // status 1.
  kAddressMissing = 7,
  // 134 (SIGABRT): an invariant is broken, see base/check.h.
};

}  // namespace redraft::net
