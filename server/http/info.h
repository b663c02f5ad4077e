#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace redraft::http {

// The fields of a reply to INFO.
class Info {
 public:
  struct Field {
    std::string section;
    std::string name;
    std::string value;
    // These extract one part of a value such as "keys=1,expires=0".
    [[nodiscard]] std::string_view part(std::string_view label) const;
    [[nodiscard]] double part_number(std::string_view label) const;
  };

  Info() = default;
  explicit Info(std::string_view text);

  [[nodiscard]] bool empty() const { return fields_.empty(); }
  [[nodiscard]] const std::vector<Field>& fields() const { return fields_; }
  [[nodiscard]] std::string_view text(std::string_view name) const;  // empty if there is no such field
  [[nodiscard]] double number(std::string_view name) const;          // 0 if there is no such field
  [[nodiscard]] const Field* find(std::string_view name) const;

 private:
  std::vector<Field> fields_;
};

// Parses a number. Returns 0 if the text is not a number.
[[nodiscard]] double to_number(std::string_view text);

}  // namespace redraft::http
