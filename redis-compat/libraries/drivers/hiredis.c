// The driver for hiredis, which knows one address at a time. As a Sentinel client, it asks the nodes for the leader
// after each error.
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct timeval limit = {0, 500000};
static int sets_timeout = 1;

static redisContext* connected(int port) {
  redisContext* context = redisConnectWithTimeout("127.0.0.1", port, limit);
  if (context != NULL && context->err == 0) {
    if (sets_timeout) redisSetTimeout(context, limit);
    return context;
  }
  redisFree(context);
  return NULL;
}

static int leader_port(char** ports, int count) {
  int port = 0;
  for (int i = 0; i < count && port == 0; i++) {
    redisContext* sentinel = connected(atoi(ports[i]));
    if (sentinel == NULL) continue;
    redisReply* reply = redisCommand(sentinel, "SENTINEL get-master-addr-by-name mymaster");
    if (reply != NULL && reply->type == REDIS_REPLY_ARRAY) port = atoi(reply->element[1]->str);
    freeReplyObject(reply);
    redisFree(sentinel);
  }
  return port;
}

int main(int argc, char** argv) {
  redisContext* context = NULL;
  const int by_sentinel = strcmp(argv[1], "sentinel") == 0;
  if (!by_sentinel) limit = (struct timeval){10, 0};
  sets_timeout = strcmp(argv[1], "default") != 0;
  for (int number = 1;; number++) {
    if (context == NULL) context = connected(by_sentinel ? leader_port(argv + 3, argc - 3) : atoi(argv[3]));
    redisReply* reply = context == NULL ? NULL : redisCommand(context, "RPUSH %s %d", argv[2], number);
    if (reply != NULL && reply->type == REDIS_REPLY_INTEGER) {
      printf("%d\n", number);
    } else {
      printf("%d %s\n", number, reply != NULL ? reply->str : context != NULL ? context->errstr : "not connected");
      redisFree(context);
      context = NULL;
    }
    freeReplyObject(reply);
    fflush(stdout);
    usleep(20000);
  }
}
