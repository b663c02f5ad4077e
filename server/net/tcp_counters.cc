#include "server/net/tcp_counters.h"

// The C library's tcp_info lacks the newer fields, and its header conflicts with the kernel's.
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>

namespace redraft::net {

// A busy peer acknowledges late, which causes retransmissions too. It then reports those as duplicates (RFC 2883).
replica::LinkCounters read_tcp_counters(int fd) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return {};
  return {.sent_segments = info.tcpi_data_segs_out,
          .lost_segments = info.tcpi_total_retrans - std::min(info.tcpi_total_retrans, info.tcpi_dsack_dups),
          .bytes = info.tcpi_bytes_acked + info.tcpi_bytes_received};
}

}  // namespace redraft::net
