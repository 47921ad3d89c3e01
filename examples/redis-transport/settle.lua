-- Applies verdicts in order.
--
-- KEYS: the stream
-- ARGV: group, whether to delete acked entries, then for each verdict the consumer,
-- the entry's id, its delivery count, its new idle time in ms or 'ack', and
-- whether it is a requeue
-- Returns for each verdict whether the entry was found.
local stream, group, delete = KEYS[1], ARGV[1], ARGV[2] == '1'
local found = {}

local function ack(id)
  local n = redis.call('XACK', stream, group, id)
  if n == 1 and delete then
    redis.call('XDEL', stream, id)
  end
  return n
end

-- Skip entries that have since been redelivered, to this consumer or another.
-- A requeued entry goes to the consumer 'requeued', which tells it from a leased one.
local function move(me, id, count, idle, requeue)
  local p = redis.call('XPENDING', stream, group, id, id, 1)[1]
  if not p or p[2] ~= me or p[4] ~= count then
    return 0
  end
  return #redis.call('XCLAIM', stream, group, requeue and 'requeued' or me, 0, id, 'IDLE', idle, 'JUSTID')
end

for i = 3, #ARGV, 5 do
  local me, id, count, idle = ARGV[i], ARGV[i + 1], tonumber(ARGV[i + 2]), ARGV[i + 3]
  found[#found + 1] = idle == 'ack' and ack(id) or idle ~= 'ack' and move(me, id, count, idle, ARGV[i + 4] == '1')
end
return found
