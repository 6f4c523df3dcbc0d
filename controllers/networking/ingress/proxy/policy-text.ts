/**
 * Serializes request policies (see ../policies.ts) as entries of the HAProxy maps that policy-script.ts reads.
 * Fields are separated by `|`, and each is a word followed by `:`-separated values. Pure functions.
 */
import { type AddressRange, rangeBits, rangeFamily } from '../../../../lib/ip-address.ts';
import { headerBytesOf, type RequestPolicy } from '../policies.ts';
import { field } from './plan-text.ts';

/** A map entry must fit in HAProxy's buffer, which has at least 16 KiB. */
export const maxPolicyLength = 12_000;

/** HAProxy's default for `timeout server`. */
const usualTimeoutMs = 60_000;

export function policyText({ ingress, settings, requiresHttps, isExternal }: RequestPolicy): string {
  const { allowed, denied, basicAuth, externalAuth, limits, cors, redirect, affinity } = settings;
  const { readTimeoutMs, sendTimeoutMs } = settings;
  const fields: Record<string, readonly unknown[] | string | number | boolean | undefined> = {
    ingress,
    https: requiresHttps,
    external: isExternal,
    allowed: allowed !== undefined,
    denied: denied !== undefined,
    auth: (basicAuth ?? externalAuth) !== undefined,
    any: settings.satisfiesAny,
    reserved: externalAuth?.responseHeaders,
    limits: limits && [limits.connections, limits.perSecond, limits.perMinute, limits.burstMultiplier],
    cors: cors && [cors.maxAgeSeconds, cors.hasCredentials, cors.methods, cors.headers, cors.exposed],
    origins: cors?.origins,
    redirect: redirect && [redirect.status, redirect.location],
    rewrite: settings.rewriteTarget,
    prefix: settings.forwardedPrefix,
    host: settings.upstreamHost,
    body: settings.maxBodyBytes,
    headers: headerBytesOf(settings),
    // HAProxy has one inactivity timeout for reading from a backend and for writing to it.
    timeout: readTimeoutMs ?? (sendTimeoutMs && Math.max(sendTimeoutMs, usualTimeoutMs)),
    tunnel: readTimeoutMs,
    cookie: affinity && [affinity.name, affinity.isSecure, affinity.attributes],
  };
  return Object.entries(fields)
    .flatMap(([name, value]) => (value ? field(name, ...[value].flat().map(String)) : []))
    .join('|');
}

/**
 * Returns the entries of the map of address ranges. A key is `INGRESS/LIST/FAMILY/BITS`, such as
 * `default/shop/allowed/4/00001010` for 10.0.0.0/8. A prefix lookup with all bits of the client's address
 * then finds whether the list has the client, however long the list is.
 */
export function rangeEntries(policies: Iterable<RequestPolicy>): Map<string, string> {
  const entries = new Map<string, string>();
  const added = new Set<string>();
  for (const { ingress, settings } of policies) {
    const lists = { allowed: settings.allowed, denied: settings.denied, exempt: settings.limits?.exempt };
    for (const [name, ranges] of Object.entries(lists)) {
      const list = `${ingress}/${name}`;
      if (!ranges || added.has(list)) continue;
      added.add(list);
      for (const range of ranges) entries.set(`${list}/${prefixBits(range)}`, '1');
    }
  }
  return entries;
}

function prefixBits(range: AddressRange): string {
  const family = rangeFamily(range);
  const width = family === 4 ? 32 : 128;
  const bits = BigInt.asUintN(width, range.base).toString(2).padStart(width, '0');
  return `${family}/${bits.slice(0, rangeBits(range))}`;
}
