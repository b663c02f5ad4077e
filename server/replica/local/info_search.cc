#include "server/replica/local/info_page.h"

namespace redraft::replica::local {

void Info::search() {
  section("Search");
  number("search_number_of_indexes", view_.search.indexes);
  number("search_incomplete_indexes", view_.search.incomplete_indexes);
  number("search_rebuilding", view_.search.rebuilding ? 1 : 0);
  number("search_suspended_indexes", view_.search.suspended_indexes);
  number("search_abandoned_indexes", view_.search.abandoned_indexes);
  number("search_used_memory_indexes", view_.search.index_memory);
  number("search_memory_max", setting_number("search-memory-max"));
  number("search_memory_available", view_.search.available_memory);
  number("search_cursors", view_.search.cursors);
  number("search_used_memory_cursors", view_.search.cursor_memory);
  number("search_graph_vectors", view_.search.graph_vectors);
  number("search_graph_backlog", view_.search.graph_backlog);
  number("search_busy_graphs", view_.search.busy_graphs);
  number("search_graph_insertions", view_.search.graph_insertions);
  number("search_graph_searches", view_.search.graph_searches);
}

}  // namespace redraft::replica::local
