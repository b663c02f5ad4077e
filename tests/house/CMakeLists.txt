redraft_test(house_test layering_test.cc citations_test.cc LINK basics)
