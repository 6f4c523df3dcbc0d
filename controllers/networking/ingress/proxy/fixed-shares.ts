/**
 * Gives the servers of a new version their fixed share of a backend's requests. Pure functions.
 *
 * Server weights cannot do that: HAProxy divides the retries and the requests of a failed server among all others
 * by weight. A server with a share therefore has weight 0, and gets a request only if the script picks it.
 *
 * The servers of a backend that have the same share form a pool. A map lists the pools and their servers:
 *
 *   shop:web:80       shop:web:80,50000:2     one pool, with 50,000 millionths of the requests and 2 servers
 *   shop:web:80/0/0   web-0-1
 *   shop:web:80/0/1   web-1-1
 *
 * Invariant: if an entry is missing or the picked server is down, the request goes to a server without a share.
 */
import type { Routes } from '../routes.ts';
import type { ProxyPaths } from './layout.ts';

const whole = 1_000_000;

/** Returns the map entries shown above. `nameOf` returns a backend's name in the running HAProxy process. */
export function shareEntries(
  { backends }: Pick<Routes, 'backends'>,
  nameOf = (backend: string): string => backend,
): Map<string, string> {
  const entries = new Map<string, string>();
  for (const [backend, servers] of backends) {
    const limited = [...servers].filter(([, { share }]) => share !== undefined);
    if (limited.length === 0) continue;
    const key = nameOf(backend);
    const pools = [...Map.groupBy(limited, ([, { share = 0 }]) => share)].map(([share, members], pool) => {
      for (const [at, [name]] of members.entries()) entries.set(`${key}/${pool}/${at}`, name);
      // Round down. Adding 1e-3 keeps a floating-point error from turning 50,000 into 49,999.
      return `${Math.floor(whole * share * members.length + 1e-3)}:${members.length}`;
    });
    entries.set(key, [key, ...pools].join(','));
  }
  return entries;
}

/** Returns the rule that picks a server by share. It must follow the affinity rule, to divide only new clients. */
export function shareDirective({ shares }: ProxyPaths): string {
  // HAProxy does not accept `be_name` in the server's name, so this repeats the frontends' choice of the backend.
  const pools = `var(txn.backend),field(1,|),map_str(${shares})`;
  return `  use-server %[${pools},lua.pick_server,map_str(${shares})] if { ${pools} -m found }\n`;
}

/** The Lua script that picks a pool. Each thread counts its own requests, and never exceeds a pool's share. */
export const shareScript = `
local pools = {}

-- Returns the map key of the server that gets this request, or a key that is not in the map.
core.register_converters("pick_server", function(entry)
  local backend, picked, index = entry:match("^[^,]+"), nil, 0
  for share, size in entry:gmatch(",(%d+):(%d+)") do
    local key = backend .. "/" .. index
    local pool = pools[key] or { credit = 0, turn = 0 }
    pools[key] = pool
    pool.credit = pool.credit + tonumber(share)
    if not picked and pool.credit >= ${whole} then
      pool.credit = pool.credit - ${whole}
      pool.turn = (pool.turn + 1) % tonumber(size)
      picked = key .. "/" .. pool.turn
    end
    index = index + 1
  end
  return picked or "/"
end)
`;
