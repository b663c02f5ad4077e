#pragma once

#include "resp/writer.h"

namespace redraft::replica::local {

// Writes the list of modules as MODULE LIST and HELLO show it.
void answer_modules(resp::Writer& reply);

}  // namespace redraft::replica::local
