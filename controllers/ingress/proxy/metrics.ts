/**
 * The HAProxy configuration and Lua script for the proxy's metrics port. `/metrics` serves HAProxy's built-in
 * metrics per backend and server, and `/metrics/routes` serves counters per route rule. Has no side effects.
 */
import { metricsSecretKey } from '../metrics-token.ts';
import { binds, type ProxyLayout } from './layout.ts';

/**
 * The stick table that counts requests by rule name (see ../routes.ts). An entry expires after a day without
 * requests.
 */
export const rulesTable = 'rules';

/**
 * Returns the HAProxy frontend for the metrics port. `/` is open to every source, because readiness probes
 * come from the node's address, which may be public.
 *
 * Every task can reach this port. Metrics that name routes, Services or tasks therefore require a bearer
 * token. Without the token, `/metrics` returns only process and frontend totals.
 */
export const metricsSections = (place: ProxyLayout, tokenDigest?: string): string => `frontend metrics
${binds(place, place.listen.metrics)}
  option dontlog-normal
  http-request deny unless { path / } || { src 127.0.0.0/8 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 ::1 fc00::/7 }
  acl has_token ${tokenDigest ? `http_auth_bearer,sha2(256),hex -m str -i ${tokenDigest}` : 'always_false'}
  http-request return status 401 hdr www-authenticate Bearer content-type text/plain string "send the token of the Secret ${metricsSecretKey} as a bearer token\\n" if { path /metrics/routes } !has_token
  http-request set-uri /metrics?scope=global&scope=frontend if { path /metrics } !has_token
  http-request use-service lua.metrics if { path /metrics/routes }
  http-request use-service prometheus-exporter if { path /metrics }
  http-request return status 200 content-type text/plain string "ok\\n"

backend ${rulesTable}
  stick-table type string len 600 size 100k expire 24h store http_req_cnt,http_err_cnt,http_fail_cnt,bytes_out_cnt

`;

export const metricsScript = `
local counters = {
  { "requests", "http_req_cnt", "Requests that the rule has taken." },
  { "client_errors", "http_err_cnt", "Those of them that were answered with 4xx." },
  { "server_errors", "http_fail_cnt", "Those that the service answered with 5xx, or not in time." },
  { "response_bytes", "bytes_out_cnt", "What was sent to clients." },
}

core.register_service("metrics", "http", function(applet)
  applet:set_status(200)
  applet:add_header("content-type", "text/plain; version=0.0.4")
  applet:start_response()
  local rules = core.backends["${rulesTable}"].stktable:dump()
  for _, counter in ipairs(counters) do
    local metric = "gantry_route_" .. counter[1] .. "_total"
    applet:send("# HELP " .. metric .. " " .. counter[3] .. "\\n# TYPE " .. metric .. " counter\\n")
    for rule, counts in pairs(rules) do
      local labels = rule:gsub("^(.-)/(.-)/(.-)/(.*)$", '{kind="%1",route_namespace="%2",route="%3",rule="%4"} ')
      applet:send(metric .. labels .. counts[counter[2]] .. "\\n")
    end
  end
end)
`;
