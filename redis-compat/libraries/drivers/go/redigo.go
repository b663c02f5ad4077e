package main

import (
	"errors"
	"time"

	"github.com/FZambia/sentinel"
	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

var limits = []redis.DialOption{redis.DialConnectTimeout(limit), redis.DialReadTimeout(limit)}

func dial(address string) (redis.Conn, error) { return redis.Dial("tcp", address, limits...) }

// The Sentinel mode uses FZambia's package.
func redigo(way string) func(key string, number int) error {
	pool := &redis.Pool{Dial: func() (redis.Conn, error) { return redis.Dial("tcp", addresses[0]) }}
	switch way {
	case "plain":
		pool.Dial = func() (redis.Conn, error) { return redis.Dial("tcp", addresses[0], redis.DialReadTimeout(proxyLimit)) }
	case "cluster", "lasting":
		return redigoCluster(way == "lasting")
	case "sentinel":
		nodes := &sentinel.Sentinel{Addrs: addresses, MasterName: "mymaster", Dial: dial}
		pool.Dial = func() (redis.Conn, error) {
			address, err := nodes.MasterAddr()
			if err != nil {
				return nil, err
			}
			return dial(address)
		}
		pool.TestOnBorrow = func(connection redis.Conn, _ time.Time) error {
			if !sentinel.TestRole(connection, "master") {
				return errors.New("not the master")
			}
			return nil
		}
	}
	return func(key string, number int) error {
		connection := pool.Get()
		defer connection.Close()
		_, err := connection.Do("RPUSH", key, number)
		return err
	}
}

// The cluster mode uses redisc, which never switches to a node that was not a master before. After an error it needs a
// new Cluster, unless followers own slots.
func redigoCluster(lasting bool) func(key string, number int) error {
	var cluster *redisc.Cluster
	return func(key string, number int) error {
		if cluster == nil {
			cluster = &redisc.Cluster{StartupNodes: addresses, DialOptions: limits}
		}
		connection, err := redisc.RetryConn(cluster.Get(), 3, 50*time.Millisecond)
		if err == nil {
			_, err = connection.Do("RPUSH", key, number)
			connection.Close()
		}
		if err != nil && lasting {
			cluster.Refresh()
		} else if err != nil {
			cluster.Close()
			cluster = nil
		}
		return err
	}
}
