set(checker guarded_machine.cc script_checker.cc script_generator.cc)
set(guarded -Wl,--wrap=lua_newstate -Wl,--wrap=lua_cpcall)  # see guarded_machine.h
redraft_test(scripting_test generated_test.cc lua_repairs_test.cc machine_test.cc quad_math_test.cc ${checker}
             LINK scripting ${guarded})
redraft_fuzzer(script_fuzzer ../fuzz/script_fuzzer.cc ${checker} LINK scripting ${guarded})
