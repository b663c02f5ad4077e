#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"

namespace redraft::redis_link {

// A file mapped into memory for reading. Input from a pipe is copied to a temporary file first, and gzip files are
// decompressed.
class MappedFile {
 public:
  [[nodiscard]] static Result<MappedFile> open(const std::string& path);
  // Maps an open regular file, which may be closed afterwards. `name` appears in error messages.
  [[nodiscard]] static Result<MappedFile> map(int file, const std::string& name);
  MappedFile(MappedFile&& other) noexcept : data_(other.data_), size_(other.size_) { other.data_ = nullptr; }
  MappedFile& operator=(MappedFile&&) = delete;
  ~MappedFile();
  [[nodiscard]] std::string_view bytes() const { return {data_, size_}; }

 private:
  MappedFile(const char* data, std::size_t size) : data_(data), size_(size) {}
  const char* data_;
  std::size_t size_;
};

}  // namespace redraft::redis_link
