// A first program with redigo (docs/develop/connect.md).
package main

import (
	"fmt"
	"log"
	"time"

	"github.com/gomodule/redigo/redis"
)

func main() {
	conn, err := redis.Dial("tcp", "127.0.0.1:7000", redis.DialReadTimeout(10*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	visits, err := redis.Int(conn.Do("INCR", "visits"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("visits:", visits)
}
