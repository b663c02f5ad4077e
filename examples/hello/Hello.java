// A first program with Jedis (docs/develop/connect.md).

import redis.clients.jedis.Jedis;

public class Hello {
  public static void main(String[] args) {
    int timeoutMillis = 10_000;
    try (Jedis redis = new Jedis("127.0.0.1", 7000, timeoutMillis)) {
      System.out.println("visits: " + redis.incr("visits"));
    }
  }
}
