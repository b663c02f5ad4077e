// The drivers for Go: LIBRARY WAY KEY PORT...
package main

import (
	"fmt"
	"os"
	"strings"
	"time"
)

const limit = 500 * time.Millisecond
const proxyLimit = 10 * time.Second

var addresses []string

func main() {
	library, way, key := os.Args[1], os.Args[2], os.Args[3]
	for _, port := range os.Args[4:] {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	push := map[string]func(way string) func(key string, number int) error{"go-redis": goRedis, "redigo": redigo}[library](way)
	for number := 1; ; number++ {
		if err := push(key, number); err != nil {
			fmt.Println(number, strings.Split(err.Error(), "\n")[0])
		} else {
			fmt.Println(number)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
