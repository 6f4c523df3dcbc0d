/**
 * The part of the proxy's Lua script that matches a path against a compiled regular expression (see
 * api/kinds/networking/nginx/path-pattern.ts). It backtracks, but takes each branch at most once for each
 * position, so its time is linear in the length of the path. HAProxy interrupts a running script regularly,
 * so other requests proceed meanwhile.
 */

/** The number of steps that all patterns together may take for one request. */
const maxSteps = 200_000;

export const patternScript = `
local function read_program(values)
  local program = { start = tonumber(values[1]) }
  for at = 2, #values do
    local operation, out, argument = values[at]:match("^(%a)%.(%d+)%.(%x*)$")
    if operation == "r" then
      argument = argument:gsub("..", function(code) return string.char(tonumber(code, 16)) end)
    else
      argument = tonumber(argument)
    end
    program[at - 2] = { operation, tonumber(out), argument }
  end
  return program
end

-- Decodes a path and merges its slashes. "offsets" has the position of each decoded byte in the path.
local function read_subject(path)
  local bytes, offsets, at = {}, {}, 1
  while at <= #path do
    local byte, width = path:byte(at), 1
    local code = byte == 37 and path:match("^%x%x", at + 1)
    if code then byte, width = tonumber(code, 16), 3 end
    if byte ~= 47 or bytes[#bytes] ~= 47 then
      bytes[#bytes + 1] = byte
      offsets[#bytes] = at
    end
    at = at + width
  end
  offsets[#bytes + 1] = at
  return { path = path, bytes = bytes, offsets = offsets, steps = ${maxSteps} }
end

local function is_word(byte)
  return byte ~= nil and string.char(byte):find("[%w_]") ~= nil
end

-- Returns which of RE2's empty-width conditions hold before the byte at this position.
local function conditions_at(bytes, at)
  local before, after = bytes[at - 1], bytes[at]
  return (before == nil and 5 or before == 10 and 1 or 0)
    | (after == nil and 10 or after == 10 and 2 or 0)
    | (is_word(before) ~= is_word(after) and 16 or 32)
end

-- Returns the text of the groups 1 to 9, encoded as the client sent it.
local function captured(subject, slots)
  local groups = {}
  for group = 1, 9 do
    local first, last = slots[2 * group], slots[2 * group + 1]
    groups[group] = first and last and subject.path:sub(subject.offsets[first], subject.offsets[last] - 1) or ""
  end
  return groups
end

-- Returns the groups if the program matches, false if it does not, and nil if the request has no steps left.
local function run_program(program, subject)
  local bytes, slots, tried, stack, top = subject.bytes, {}, {}, {}, 0
  local pc, at, width = program.start, 1, #bytes + 2
  for left = subject.steps, 1, -1 do
    local instruction = program[pc]
    local operation, argument, is_ok = instruction[1], instruction[3], false
    if operation == "r" then
      local byte = bytes[at] or -1
      for index = 1, #argument, 2 do
        local low, high = argument:byte(index, index + 1)
        if byte <= high then is_ok = byte >= low break end
      end
      at = at + 1
    elseif operation == "a" then
      local state = pc * width + at
      local word, bit = tried[state >> 6] or 0, 1 << (state & 63)
      is_ok = word & bit == 0
      if is_ok then
        tried[state >> 6], top = word | bit, top + 1
        stack[top] = argument * width + at
      end
    elseif operation == "c" then
      -- A negative entry restores a slot during backtracking.
      top = top + 1
      stack[top] = -(argument * width + (slots[argument] or 0))
      slots[argument], is_ok = at, true
    elseif operation == "e" then
      is_ok = argument == 0 or argument & ~conditions_at(bytes, at) == 0
    elseif operation == "m" then
      subject.steps = left
      return captured(subject, slots)
    end
    pc = instruction[2]
    while not is_ok do
      if top == 0 then
        subject.steps = left - 1
        return false
      end
      local entry = stack[top]
      top = top - 1
      if entry >= 0 then
        pc, at, is_ok = entry // width, entry % width, true
      else
        slots[-entry // width] = -entry % width > 0 and -entry % width or nil
      end
    end
  end
end
`;
