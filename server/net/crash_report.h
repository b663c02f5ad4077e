#pragma once

#include <string>

#include "server/net/apply_record_file.h"
#include "server/replica/host.h"

namespace redraft::net {

// While this object exists, a fatal signal writes a report to the server log before the process ends. The report has
// the signal, the broken invariant or uncaught exception, the command that was being applied, and a stack trace. A
// process has at most one CrashReporter.
class CrashReporter {
 public:
  // An empty `log_file` means standard output. `apply_record` must outlive this object. A proxy has none.
  CrashReporter(const std::string& log_file, const ApplyRecordFile* apply_record);
  ~CrashReporter();
  CrashReporter(const CrashReporter&) = delete;
  CrashReporter& operator=(const CrashReporter&) = delete;
};

// Ends the process in the way that DEBUG POISON asks for.
[[noreturn]] void crash_on_purpose(replica::CrashKind kind);

}  // namespace redraft::net
