/**
 * The HAProxy directives for request policies (see ../policies.ts). They read variables that policy-script.ts
 * sets, so no annotation text appears in the configuration. Pure functions.
 */
import { createHash } from 'node:crypto';
import { headerBytesOf, usualHeaderBytes } from '../policies.ts';
import type { BackendOptions, Routes } from '../routes.ts';
import { hopsHeader } from './auth/auth-protocol.ts';
import type { ProxyPaths } from './layout.ts';

const isSet = (variable: string): string => `{ var(txn.${variable}) -m found }`;

/** Returns directives that reject ambiguous paths on hosts with access control. They run before the plan. */
export const pathCheckDirectives = ({ protectedSites }: ProxyPaths): string => {
  const isProtected = `{ var(txn.site),map_str(${protectedSites}) -m found }`;
  return `  http-request deny deny_status 400 if !{ path -m beg / } ${isProtected}
  http-request set-var(txn.unchecked) bool(1) if { path -m sub % ; \\\\ } ${isProtected}
  http-request lua.check_path if ${isSet('unchecked')}
  http-request deny deny_status 400 if ${isSet('unchecked')}
`;
};

/** Applies the policy of the plan that matched. */
export const policyDirectives = `  http-request set-var(txn.address) src,hex if ${isSet('policy')}
  http-request lua.admit_request if ${isSet('policy')}
  http-request track-sc1 var(txn.limit_key),sha1 table limits if ${isSet('limit_key')}
  http-request lua.limit_request if ${isSet('limit_key')}
  http-request sc-set-gpt(0,1) var(txn.bucket1) if ${isSet('bucket1')}
  http-request sc-set-gpt(1,1) var(txn.bucket2) if ${isSet('bucket2')}
  http-request lua.forward_request if ${isSet('policy')}
  http-request deny deny_status 500 if ${isSet('policy')}
  http-request set-pathq %[var(txn.target)] if ${isSet('target')}
  http-request set-header Host %[var(txn.upstream_host)] if ${isSet('upstream_host')}
  http-request set-header X-Forwarded-Prefix %[var(txn.prefix)] if ${isSet('prefix')}
  http-request set-header ${hopsHeader} %[var(txn.hops)] if ${isSet('hops')}
`;

/** The stick table with the rate limit state of each Ingress and client. Entries outlive the longest burst. */
export const limitsTable = `backend limits
  stick-table type binary len 20 size 200k expire 1h store conn_cur,gpt(2)

`;

/** Returns the largest header size that any route accepts, or undefined if HAProxy's default is enough. */
export function largeHeaderBytes({ policies }: Pick<Routes, 'policies'>): number | undefined {
  let bytes = usualHeaderBytes;
  for (const { settings } of policies?.values() ?? []) bytes = Math.max(bytes, headerBytesOf(settings));
  return bytes > usualHeaderBytes ? bytes : undefined;
}

/** The part of a buffer that is kept free for the headers that an authentication service adds. */
const reservedBytes = 16 * 1024;

export function bufferSettings(headerBytes: number | undefined): string {
  if (headerBytes === undefined) return '';
  return `  tune.bufsize ${headerBytes + 2 * 1024 + reservedBytes}\n  tune.maxrewrite ${reservedBytes}\n`;
}

/** Enforces each route's own header limit. All routes share one buffer size, which the largest limit sets. */
export const headerLimitDirectives = `  http-request set-var(txn.headers) int(${usualHeaderBytes}) if !${isSet('headers')}
  http-request deny deny_status 400 if { req.hdrs,length,sub(txn.headers) -m int gt 0 }
  http-response deny if { res.hdrs,length,sub(txn.headers) -m int gt 0 }
`;

export function backendOptionDirectives(options: BackendOptions | undefined, paths: ProxyPaths): string {
  const { connectTimeoutMs, isSticky, limitsBody } = options ?? {};
  return [
    connectTimeoutMs ? `  timeout connect ${connectTimeoutMs}\n` : '',
    limitsBody ? '  filter lua.body_limit\n' : '',
    isSticky ? affinityDirectives(paths) : '',
  ].join('');
}

/**
 * Returns the session affinity directives. The cookie is a hash of the server's name, so it selects the same task
 * on every proxy. If that server is gone or down, HAProxy chooses another and replaces the cookie.
 */
const affinityDirectives = ({ affinity }: ProxyPaths): string =>
  `  use-server %[var(txn.cookie),map_str(${affinity})] if { var(txn.cookie),map_str(${affinity}) -m found }
  http-response set-var(txn.server) srv_name,sha1,hex
  http-response add-header Set-Cookie %[var(txn.cookie_name)]=%[var(txn.server)]%[var(txn.cookie_attributes)] if ${isSet('cookie')} !{ var(txn.server),strcmp(txn.cookie) -m int eq 0 }
`;

/** Returns the entries of the map from an affinity cookie's value to a server name. */
export function affinityEntries({ backends, backendOptions }: Routes): Map<string, string> {
  const names = [...(backendOptions ?? [])].flatMap(([backend, { isSticky }]) =>
    isSticky
      ? [...(backends.get(backend) ?? [])].flatMap(([name, { isStandby }]) => (isStandby ? [] : name))
      : [],
  );
  return new Map(names.map((name) => [createHash('sha1').update(name).digest('hex').toUpperCase(), name]));
}
