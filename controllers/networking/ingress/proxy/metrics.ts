/**
 * The HAProxy configuration and Lua script for the proxy's metrics port. `/metrics` serves HAProxy's built-in
 * metrics per backend and server, and `/metrics/routes` serves counters per route rule. `gantry-ingress` serves
 * the paths about traffic (see traffic/). Has no side effects.
 */
import { metricsTokenHeader } from '../../../../api/kinds/networking/proxy-metrics.ts';
import { trafficReportPath } from '../../../../api/kinds/networking/traffic-report.ts';
import { metricsSecretKey } from '../metrics-token.ts';
import { binds, type ProxyLayout, pathsIn } from './layout.ts';

/**
 * The name of the HAProxy stick table that counts requests for each route rule (see ../routes.ts). An entry
 * expires after a day without requests.
 */
export const rulesTable = 'rules';

export const trafficMetricsPath = '/metrics/traffic';
const sidecarPaths = `${trafficMetricsPath} ${trafficReportPath}`;

/**
 * Returns the HAProxy frontend for the metrics port. Any client address may request `/`, because readiness
 * probes come from the node's address, which may be public.
 *
 * Every task can reach this port. Metrics that name routes, Services or tasks therefore require a bearer
 * token. Without the token, `/metrics` returns only totals for the HAProxy process and its frontends.
 */
export const metricsSections = (place: ProxyLayout, tokenDigest?: string): string => `frontend metrics
${binds(place, place.listen.metrics)}
  option dontlog-normal
  http-request deny unless { path / } || { src 127.0.0.0/8 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 ::1 fc00::/7 }
  acl has_token ${tokenDigest ? `http_auth_bearer,sha2(256),hex -m str -i ${tokenDigest}` : 'always_false'}
  acl has_token ${tokenDigest ? `req.hdr(${metricsTokenHeader}),sha2(256),hex -m str -i ${tokenDigest}` : 'always_false'}
  http-request return status 401 hdr www-authenticate Bearer content-type text/plain string "send the token of the Secret ${metricsSecretKey} as a bearer token\\n" if { path /metrics/routes ${sidecarPaths} } !has_token
  http-request set-uri /metrics?scope=global&scope=frontend if { path /metrics } !has_token
  http-request use-service lua.metrics if { path /metrics/routes }
  http-request use-service prometheus-exporter if { path /metrics }
  http-request return status 200 content-type text/plain string "ok\\n" unless { path ${sidecarPaths} }
  default_backend traffic

backend traffic
  retries 0
  server sidecar unix@${pathsIn(place).traffic}

backend ${rulesTable}
  stick-table type string len 600 size 100k expire 24h store http_req_cnt,http_err_cnt,http_fail_cnt,bytes_out_cnt

`;

/**
 * The counters that the proxy serves at `/metrics/routes`. HAProxy keeps the counts in a stick table (an
 * in-memory table). `column` is the column of that table that holds the counter's value.
 */
export const routeCounters = [
  {
    name: 'gantry_route_requests_total',
    column: 'http_req_cnt',
    help: 'Number of requests that matched the rule.',
  },
  {
    name: 'gantry_route_client_errors_total',
    column: 'http_err_cnt',
    help: 'Number of requests that got a 4xx response.',
  },
  {
    name: 'gantry_route_server_errors_total',
    column: 'http_fail_cnt',
    help: 'Number of requests for which the Service returned a 5xx response or timed out.',
  },
  {
    name: 'gantry_route_response_bytes_total',
    column: 'bytes_out_cnt',
    help: 'Number of bytes sent to clients.',
  },
];

/**
 * The label names of the per-route Prometheus counters. The proxy gets the label values by splitting a
 * routing rule's name at the slashes, so the order matters. For example, `HTTPRoute/default/shop/0` gives
 * kind="HTTPRoute", route_namespace="default", route="shop" and rule="0".
 */
export const routeLabels = ['kind', 'route_namespace', 'route', 'rule'];

const labelTemplate = routeLabels.map((label, index) => `${label}="%${index + 1}"`).join(',');

export const metricsScript = `
local counters = {
${routeCounters.map(({ name, column, help }) => `  { "${name}", "${column}", "${help}" },`).join('\n')}
}

core.register_service("metrics", "http", function(applet)
  applet:set_status(200)
  applet:add_header("content-type", "text/plain; version=0.0.4")
  applet:start_response()
  local rules = core.backends["${rulesTable}"].stktable:dump()
  for _, counter in ipairs(counters) do
    local metric = counter[1]
    applet:send("# HELP " .. metric .. " " .. counter[3] .. "\\n# TYPE " .. metric .. " counter\\n")
    for rule, counts in pairs(rules) do
      local labels = rule:gsub("^(.-)/(.-)/(.-)/(.*)$", '{${labelTemplate}} ')
      applet:send(metric .. labels .. counts[counter[2]] .. "\\n")
    end
  end
end)
`;
