#include "resp/subnormal.h"

#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <limits>

namespace redraft::resp {

// As a long double the number is normal, and exact in the affected cases. Rounding it again could go wrong only halfway
// between two doubles, where strtod is right.
double correct_subnormal(double parsed, const char* text) {
  if (!(std::fabs(parsed) < std::numeric_limits<double>::min()) || errno != ERANGE) return parsed;
  const long double wide = std::strtold(text, nullptr);
  const long double units = wide / std::numeric_limits<double>::denorm_min();
  errno = ERANGE;
  return units - std::floor(units) == 0.5L ? parsed : static_cast<double>(wide);
}

double read_double(const char* text, char** end) {
  const double parsed = std::strtod(text, end);
  return UncorrectedSubnormals::active() ? parsed : correct_subnormal(parsed, text);
}

}  // namespace redraft::resp
