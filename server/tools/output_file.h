#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/file_system.h"
#include "base/result.h"
#include "base/unique_fd.h"

namespace redraft::tools {

// The destination of a tool's output.
//
// A regular file gets its name only when it is complete and durable. Until then the bytes are in a file whose name ends
// in ".tmp", which the destructor removes. A symbolic link is followed and stays. Standard output ("-"), a named pipe
// and a device are written to directly.
class OutputFile {
 public:
  explicit OutputFile(std::string path) : path_(std::move(path)) {}
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  [[nodiscard]] Status open();
  [[nodiscard]] Status write(std::string_view bytes);
  [[nodiscard]] Status finish();
  [[nodiscard]] std::uint64_t size() const { return size_; }
  // Returns the file that has the bytes until `finish`. The result is empty if they are written directly.
  [[nodiscard]] const std::string& temporary() const { return temporary_; }

 private:
  [[nodiscard]] bool is_open() const { return file_ != nullptr || stream_.valid(); }
  [[nodiscard]] Error stream_error() const;

  std::unique_ptr<FileSystem> files_ = posix_file_system();
  std::string path_;
  std::string temporary_;
  std::unique_ptr<File> file_;  // the temporary file, if the destination is a regular file
  UniqueFd stream_;             // the destination itself, if it is standard output, a pipe or a device
  std::uint64_t size_ = 0;
};

}  // namespace redraft::tools
