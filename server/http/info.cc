#include "server/http/info.h"

#include <algorithm>
#include <charconv>

namespace redraft::http {

double to_number(std::string_view text) {
  double value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() ? value : 0;
}

Info::Info(std::string_view text) {
  std::string section;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find("\r\n"), text.size());
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 2, text.size()));
    if (line.starts_with("# ")) {
      section = line.substr(2);
      continue;
    }
    // The name of an errorstat field contains an error code, which a script can choose and which may contain a colon.
    const std::size_t colon = line.starts_with("errorstat_") ? line.rfind(':') : line.find(':');
    if (colon == std::string_view::npos) continue;
    fields_.push_back({section, std::string(line.substr(0, colon)), std::string(line.substr(colon + 1))});
  }
}

const Info::Field* Info::find(std::string_view name) const {
  const auto found = std::ranges::find(fields_, name, &Field::name);
  return found == fields_.end() ? nullptr : &*found;
}

std::string_view Info::text(std::string_view name) const {
  const Field* field = find(name);
  return field == nullptr ? std::string_view() : field->value;
}

double Info::number(std::string_view name) const {
  return to_number(text(name));
}

std::string_view Info::Field::part(std::string_view label) const {
  std::string_view rest = value;
  while (!rest.empty()) {
    const std::size_t end = std::min(rest.find(','), rest.size());
    const std::string_view one = rest.substr(0, end);
    if (one.size() > label.size() && one.starts_with(label) && one[label.size()] == '=')
      return one.substr(label.size() + 1);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return {};
}

double Info::Field::part_number(std::string_view label) const {
  return to_number(part(label));
}

}  // namespace redraft::http
