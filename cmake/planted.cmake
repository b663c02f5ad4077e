# -DREDRAFT_PLANTED=ON compiles the planted bugs of base/planted.h, and the simulation is named redraft-sim-planted.
# Nothing of it is in any other build.
option(REDRAFT_PLANTED "bugs for the simulation to find" OFF)
if(REDRAFT_PLANTED)
  add_compile_definitions(REDRAFT_PLANTED)
endif()
