-- The driver for lua-redis, which knows only one address and does not reconnect by itself.
local redis = require 'redis'
local socket = require 'socket'

local way, key, port = ...
local client

local function push(number)
  client = client or redis.connect('127.0.0.1', tonumber(port), way == 'plain' and 10 or nil)
  return client:rpush(key, number)
end

local number = 0
while true do
  number = number + 1
  local done, problem = pcall(push, number)
  if done then
    print(number)
  else
    print(number, problem)
    client = nil
  end
  io.flush()
  socket.sleep(0.02)
end
