package main

import "gopkg.in/redis.v5"

func goRedis(way string) func(key string, number int) error {
	var client redis.Cmdable
	switch way {
	case "default":
		client = redis.NewClient(&redis.Options{Addr: addresses[0]})
	case "plain":
		client = redis.NewClient(&redis.Options{Addr: addresses[0], ReadTimeout: proxyLimit})
	case "cluster":
		client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, DialTimeout: limit, ReadTimeout: limit})
	case "sentinel":
		client = redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: addresses, DialTimeout: limit, ReadTimeout: limit})
	}
	return func(key string, number int) error { return client.RPush(key, number).Err() }
}
