-- Lists or changes the entries that a group has not acked.
--
-- KEYS: the stream
-- ARGV: group, hold in ms, then 'list' with the end of the range, a count and a
-- size, or 'delete' or 'run' with ids
local stream, group, hold, action = KEYS[1], ARGV[1], tonumber(ARGV[2]), ARGV[3]

local groups = redis.call('EXISTS', stream) == 1 and redis.call('XINFO', 'GROUPS', stream) or {}
local delivered = group == '' and #groups == 0 and '0-0' -- the id of the last entry that the group has read
for _, g in ipairs(groups) do
  if g[2] == group then
    delivered = g[8]
  end
end
if not delivered then
  return {}
end

-- Returns an entry's state, its deliveries, and the ms until it is due.
local function inspect(id)
  local p = group ~= '' and redis.call('XPENDING', stream, group, id, id, 1)[1]
  if p then
    return (p[2] == 'requeued' or p[3] >= hold) and 'retrying' or 'leased', p[4], hold - p[3]
  end
  local unread = redis.call('XREVRANGE', stream, id, '(' .. delivered, 'COUNT', 1)[1]
  return unread and unread[1] == id and 'ready' or 'acked', 0, 0
end

local result = {}
if action == 'list' then -- returns {id, fields, state, deliveries, ms} for each entry
  local oldest = group ~= '' and redis.call('XPENDING', stream, group)[2] or '(' .. delivered
  local before, count, bytes = ARGV[4], tonumber(ARGV[5]), tonumber(ARGV[6])
  while #result < count and bytes > 0 do
    local entry = redis.call('XREVRANGE', stream, before, oldest, 'COUNT', 1)[1]
    if not entry then
      break
    end
    result[#result + 1] = {entry[1], entry[2], inspect(entry[1])}
    before, bytes = '(' .. entry[1], bytes - #table.concat(entry[2])
  end
  return result
end

if action == 'delete' and #groups > 1 then
  return redis.error_reply('SHARED other groups read the stream, so an entry cannot be deleted for one; use XDEL')
end
for i = 4, #ARGV do -- returns the changed ids
  local id = ARGV[i]
  local state = id:match('^%d+%-%d+$') and inspect(id)
  if action == 'run' and state == 'retrying' then
    redis.call('XCLAIM', stream, group, 'requeued', 0, id, 'IDLE', hold, 'JUSTID')
    result[#result + 1] = id
  elseif action == 'delete' and (state == 'ready' or state == 'retrying') then
    redis.call('XACK', stream, group, id)
    redis.call('XDEL', stream, id)
    result[#result + 1] = id
  end
end
return result
