/**
 * The part of the proxy's Lua script that applies request policies (see ../policies.ts). It follows
 * plan-script.ts in one file, and uses its functions. policy-directives.ts calls its actions.
 *
 * Invariant: the variable txn.policy is removed only when a request has passed every check or has been
 * answered. HAProxy denies a request that still has it, so an error in this script fails closed.
 */
import { authTimeoutMs, hopsHeader } from './auth/auth-protocol.ts';
import type { ProxyPaths } from './layout.ts';

/** The name of the frontend that gets the requests for an `auth-url` on one of the proxy's own hosts. */
export const subrequestFrontendName = 'subrequests';

/** How often a request may pass through ingress proxies before it counts as a loop. */
const maxHops = 3;

/** How much of a body that exceeds its limit the proxy reads before it ends the request. */
const maxDiscardedBytes = 4 * 1024 * 1024;

export const policyScript = (paths: ProxyPaths): string => `
local policies = Map.new("${paths.policies}", Map._str)
local ranges = Map.new("${paths.ranges}", Map._beg)
local exact = Map.new("${paths.exact}", Map._str)
local prefixes = Map.new("${paths.prefixes}", Map._beg)

local policy_called = cached_lookup(policies, function(text)
  local policy = {}
  for word in text:gmatch("[^|]+") do
    local values = {}
    for value in word:gmatch(":([^:]*)") do values[#values + 1] = decoded(value) end
    policy[word:match("^%a+")] = values
  end
  return policy
end)

local function percent_encoded(character)
  return ("%%%02X"):format(character:byte())
end

-- Returns the paths that a backend may take this one for. Some decode reserved characters, some treat a
-- backslash as a slash, and some drop the parameters after a semicolon.
local function readings_of(path)
  local plain = path:gsub("%%(%x%x)", function(code)
    return string.char(tonumber(code, 16)):match("[!$&'()*+,;=:@/\\\\]")
  end)
  local found = {}
  for _, first in ipairs({ path, plain }) do
    for _, second in ipairs({ first, (first:gsub("\\\\", "/")) }) do
      for _, third in ipairs({ second, (second:gsub(";[^/]*", "")) }) do found[third:gsub("//+", "/")] = true end
    end
  end
  return found
end

-- Rejects a request that a backend may take for a protected path other than the one that the proxy matched.
core.register_action("check_path", { "http-req" }, function(txn)
  local site, sent = txn:get_var("txn.site"), txn.f:path()
  local matched = select_plan(txn, txn:get_var("txn.backend"), { path = txn:get_var("txn.path"), sent = sent })
  for path in pairs(readings_of(sent)) do
    local target = exact:lookup(site .. path) or prefixes:lookup(site .. path .. "/")
    local other, plan = select_plan(txn, target, { path = path, sent = path })
    local is_protected = plan and plan.protected or (other or ""):find("^forbidden|") or other == "unavailable"
    if is_protected and other ~= matched then return end
  end
  txn:unset_var("txn.unchecked")
end)

local function header(txn, name)
  return txn.f:req_fhdr(name) or ""
end

-- Replaces the variables in a template, as nginx does.
local function expanded(txn, template, groups)
  local scheme, host, uri, query = header(txn, "x-forwarded-proto"), header(txn, "host"), txn.f:pathq() or "/", txn.f:query() or ""
  local values = {
    scheme = scheme, pass_access_scheme = scheme, host = txn:get_var("txn.host"), http_host = host, best_http_host = host,
    request_uri = uri, request_method = txn.f:method(), is_args = query ~= "" and "?" or "", args = query,
  }
  return (template:gsub("%\${([%w_]+)}", function(name)
    if name == "escaped_request_uri" then return (uri:gsub("[^%w_.~-]", percent_encoded)) end
    return values[name] or groups and groups[tonumber(name)] or ""
  end))
end

local bits_of = {}
for digit = 0, 15 do
  bits_of[("%X"):format(digit)] = ("%d%d%d%d"):format(digit >> 3, digit >> 2 & 1, digit >> 1 & 1, digit & 1)
end

local function is_listed(txn, policy, list)
  local address = txn:get_var("txn.address")
  local family = #address == 8 and "/4/" or "/6/"
  return ranges:lookup(policy.ingress[1] .. "/" .. list .. family .. address:gsub(".", bits_of)) ~= nil
end

local function allowed_origin(origins, origin)
  local lower = origin:lower()
  for _, allowed in ipairs(origins) do
    if allowed == "*" then return allowed end
    local first, last = allowed:match("^(.-)%*(.+)$")
    local label = first and lower:sub(#first + 1, -#last - 1)
    if origin ~= "" and allowed == lower then return origin end
    if label and label:find("^[%w-]+$") and first .. label .. last == lower then return origin end
  end
end

local function cors_headers(txn, policy)
  local cors, origin = policy.cors, allowed_origin(policy.origins, header(txn, "origin"))
  local headers = origin == "*" and {} or { { "a", "vary", "origin" } }
  local function say(name, value)
    if origin and value ~= "" then headers[#headers + 1] = { "s", "access-control-" .. name, value } end
  end
  say("allow-origin", origin)
  say("allow-credentials", cors[2] == "true" and "true" or "")
  say("expose-headers", cors[5])
  if txn.f:method() == "OPTIONS" then
    say("allow-methods", cors[3])
    say("allow-headers", cors[4])
    say("max-age", cors[1])
  end
  return headers
end

local function respond(txn, status, location)
  local state = txn:get_priv()
  local headers = state.response_headers
  if location then headers[#headers + 1] = { "s", "location", location } end
  answer(txn, state.plan, status, headers)
  txn:unset_var("txn.policy")
end

-- The checks that need no state. A request that passes them goes on to the rate limits, if there are any.
core.register_action("admit_request", { "http-req" }, function(txn)
  local state, policy = txn:get_priv(), policy_called(txn:get_var("txn.policy"))
  state.policy, state.response_headers = policy, {}
  if not policy then return respond(txn, 503) end
  local is_challenge = (txn.f:path() or ""):find("^/%.well%-known/acme%-challenge/")
  if policy.https and header(txn, "x-forwarded-proto") ~= "https" and not is_challenge then
    return respond(txn, 308, origin_of(txn, "https", txn:get_var("txn.host") or "", "") .. (txn.f:pathq() or "/"))
  end
  -- A subrequest is sent for the author of an Ingress, who must not borrow the address of an allowed client.
  state.is_allowed = policy.allowed and txn.f:fe_name() ~= "${subrequestFrontendName}" and is_listed(txn, policy, "allowed")
  if policy.denied and is_listed(txn, policy, "denied") then return respond(txn, 403) end
  if policy.allowed and not state.is_allowed and not (policy.any and policy.auth) then return respond(txn, 403) end
  if policy.cors then
    state.response_headers = cors_headers(txn, policy)
    if txn.f:method() == "OPTIONS" then return respond(txn, 204) end
  end
  if policy.redirect then
    return respond(txn, tonumber(policy.redirect[1]), expanded(txn, policy.redirect[2], state.groups))
  end
  if policy.body then
    local length, limit = tonumber(header(txn, "content-length")), tonumber(policy.body[1])
    if length and length > limit then return respond(txn, 413) end
    if not length then txn:set_var("txn.body_limit", limit) end
  end
  state.hops = tonumber(header(txn, "${hopsHeader}"):match("^%d$") or 0)
  if (policy.external or policy.auth) and state.hops >= ${maxHops} then return respond(txn, 508) end
  if policy.limits and not is_listed(txn, policy, "exempt") then
    txn:set_var("txn.limit_key", policy.ingress[1] .. " " .. txn:get_var("txn.address"))
  else
    state.is_admitted = true
  end
end)

-- A leaky bucket, stored as the time at which it will be empty, in 32 bits of units of 10 microseconds.
-- Returns the new time, or nil if the request exceeds the burst.
local function filled(empty_at, interval, burst)
  local time = core.now()
  local now = time.sec * 100000 + time.usec // 10
  local level = (empty_at - now) & 0xffffffff
  if empty_at == 0 or level > 0x7fffffff then level = 0 end
  if level <= burst * interval then return (now + level + interval) & 0xffffffff end
end

core.register_action("limit_request", { "http-req" }, function(txn)
  local state = txn:get_priv()
  local limits = state.policy.limits
  local connections = tonumber(limits[1])
  if connections > 0 and (txn.f:sc_conn_cur(1) or 0) > connections then return respond(txn, 503) end
  local buckets = {}
  for index, period in ipairs({ 100000, 6000000 }) do
    local rate = tonumber(limits[index + 1])
    if rate > 0 then
      buckets[index] = filled(txn.f:sc_get_gpt(index - 1, 1) or 0, period // rate, rate * tonumber(limits[4]))
      if not buckets[index] then return respond(txn, 503) end
    end
  end
  for index, empty_at in pairs(buckets) do txn:set_var("txn.bucket" .. index, empty_at) end
  state.is_admitted = true
end)

-- Asks gantry-ingress to authenticate the client (see auth/auth-protocol.ts). Returns the status and the
-- changes to the request's headers.
local function authenticate(txn, state)
  local question = { state.policy.ingress[1], state.hops + 1, txn.f:method(), txn.f:pathq(), txn.f:req_hdrs() }
  local socket, changes = core.tcp(), {}
  socket:settimeout(${authTimeoutMs / 1000 + 5})
  if not socket:connect("unix@${paths.auth}") then return 503 end
  socket:send(table.concat(question, "\\r\\n"))
  while true do
    local line = socket:receive("*l") or "503"
    local target, operation, name, value = line:match("^(%a+) (%a) (%S+) (.*)$")
    if not target then
      socket:close()
      return tonumber(line) or 503, changes
    end
    table.insert(target == "request" and changes or state.response_headers, { operation, name, value })
  end
end

-- Only the authentication service may set these headers. Some backends read "_" in a name as "-".
local function remove_reserved_headers(txn, names)
  local reserved = {}
  for _, name in ipairs(names) do reserved[name:gsub("_", "-")] = true end
  for name in pairs(txn.http:req_get_headers()) do
    if reserved[name:gsub("_", "-")] then txn.http:req_del_header(name) end
  end
end

-- Returns the rewritten path and query. As in nginx, the client's query is kept unless the target ends in "?".
local function rewritten(txn, template, groups)
  local target, query = expanded(txn, template, groups), txn.f:query() or ""
  if template:sub(-1) == "?" then return target:sub(1, -2) end
  if query == "" then return target end
  return target .. (target:find("?", 1, true) and "&" or "?") .. query
end

-- A group can start or end inside a segment, so a rewrite can form a ".." that the client's path did not have.
local function has_dot_segment(target)
  for path in pairs(readings_of(target:match("^[^?]*"))) do
    if (path .. "/"):find("/%.%.?/") then return true end
  end
end

local function prepare_affinity(txn, cookie, path)
  local is_secure = cookie[2] == "true" or header(txn, "x-forwarded-proto") == "https"
  txn:set_var("txn.cookie", txn.f:req_cook(cookie[1]) or "none")
  txn:set_var("txn.cookie_name", cookie[1])
  txn:set_var("txn.cookie_attributes", "; Path=" .. path .. cookie[3] .. (is_secure and "; Secure" or "") .. "; HttpOnly")
end

core.register_action("forward_request", { "http-req" }, function(txn)
  local state = txn:get_priv()
  local policy, status, changes = state.policy, 200, {}
  if not state.is_admitted then return end
  if policy.auth and not (policy.any and state.is_allowed) then status, changes = authenticate(txn, state) end
  if status ~= 200 then return respond(txn, status) end
  if policy.rewrite then
    local template = policy.rewrite[1]
    local target = rewritten(txn, template, state.groups)
    if template:find("^https?://") or template:find("^%\${scheme}://") then return respond(txn, 302, target) end
    if target:sub(1, 1) ~= "/" then target = "/" .. target end
    if has_dot_segment(target) then return respond(txn, 400) end
    txn:set_var("txn.target", target)
  end
  if policy.reserved then remove_reserved_headers(txn, policy.reserved) end
  change(txn.http, "req", changes)
  if policy.prefix then txn:set_var("txn.prefix", expanded(txn, policy.prefix[1], state.groups)) end
  if policy.external then txn:set_var("txn.hops", state.hops + 1) end
  if policy.host then txn:set_var("txn.upstream_host", policy.host[1]) end
  if policy.cookie then prepare_affinity(txn, policy.cookie, state.plan.cookie_path) end
  for _, name in ipairs({ "timeout", "tunnel", "headers" }) do
    if policy[name] then txn:set_var("txn." .. name, tonumber(policy[name][1])) end
  end
  if #state.response_headers > 0 then
    state[#state + 1] = state.response_headers
    txn:set_var("txn.answer", true)
  end
  txn:unset_var("txn.policy")
end)

-- A filter that limits a request body whose length was not announced. It is active only for such requests.
local BodyLimit = { id = "body limit", flags = filter.FLT_CFG_FL_HTX }
BodyLimit.__index = BodyLimit

function BodyLimit:new()
  return setmetatable({}, BodyLimit)
end

function BodyLimit:start_analyze(txn, channel)
  if channel:is_resp() then return end
  self.left = txn:get_var("txn.body_limit")
  if self.left then filter.register_data_filter(self, channel) end
end

local function reject_body(txn)
  txn:done({ status = 413, headers = { ["content-length"] = { "0" } } })
end

-- HAProxy 2.6 closes the connection instead of sending a response from this callback. So the excess is discarded
-- until the body ends, within reason. HAProxy counts the end of a chunked body as one byte.
function BodyLimit:http_payload(txn, message)
  self.left = self.left - message:input()
  self.is_exceeded = self.left < -1
  if self.left < -${maxDiscardedBytes} then reject_body(txn) end
  if self.is_exceeded then message:remove() end
end

function BodyLimit:http_end(txn, message)
  if self.is_exceeded and not message:is_resp() then reject_body(txn) end
end

core.register_filter("body_limit", BodyLimit, function(class) return class end)
`;
