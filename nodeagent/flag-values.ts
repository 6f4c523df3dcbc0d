/**
 * Parsers for the node agent's flag values. Each throws ApiError BadRequest with the flag's name if the value
 * is invalid.
 */

import type { Taint } from '../api/kinds/nodes/node.ts';
import { rateProblem } from '../api/kinds/tasks/bandwidth.ts';
import { dottedSysctl, sysctlNamespace } from '../api/kinds/tasks/sysctls.ts';
import { isVirtualMachine, vmHandler } from '../api/kinds/tasks/virtual-machine.ts';
import { ApiError } from '../api/meta/api-error.ts';
import { dnsLabelError, dnsSubdomainError, labelValueError, qualifiedNameError } from '../api/meta/names.ts';
import { canonicalQuantity, isQuantity, wholeUnits } from '../api/meta/quantity.ts';
import { durationError, durationMs } from '../lib/duration.ts';
import { canonicalAddress, familyOf, parseRanges, rangeText } from '../lib/ip-address.ts';
import { type ArchiveLocation, parseArchiveLocation } from './logs/archive/open-archive.ts';
import { otlpUrl } from './logs/archive/otlp-export.ts';
import { unpackedKernel } from './runtime/oci/runtimes/vm/installation.ts';
import type { RuntimeHandler } from './runtime/runtime.ts';
import { type AllowedPath, parseAllowedPaths } from './volumes/host-path.ts';

/** Parses a flag's value. `name` is the flag's name without the leading `--`. */
export type Reader<T> = (given: string, name: string) => T;

export function text(given: string): string {
  return given;
}

/** Parses a comma-separated list, such as `a,b,c`. */
export function list(given: string): string[] {
  return given.split(',').filter(Boolean);
}

/** Parses a list of sysctl names, or of prefixes that end in `*`. Returns them with dots as separators. */
export function sysctlPatterns(given: string, name: string): string[] {
  return list(given).map((pattern) => {
    if (/^[-\w./]+\*?$/.test(pattern) && sysctlNamespace(pattern.replace(/\*$/, '')))
      return dottedSysctl(pattern);
    throw invalidFlag(
      name,
      `must list sysctls within net.*, kernel.shm*, kernel.msg*, kernel.sem or fs.mqueue.*, not ${JSON.stringify(pattern)}`,
    );
  });
}

export function runtimeHandlers(given: string, name: string): RuntimeHandler[] {
  return list(given).map((entry) => {
    if (isVirtualMachine(entry)) return { name: entry, path: unpackedKernel };
    const [, handler = '', path = ''] = /^([^=]*)=(\/.+)$/.exec(entry) ?? [];
    if (!dnsLabelError(handler)) return { name: handler, path };
    throw invalidFlag(
      name,
      `must list entries such as ${vmHandler} or youki=/usr/local/bin/youki, not ${JSON.stringify(entry)}`,
    );
  });
}

export function wholeNumber(given: string, name: string): number {
  if (/^\d{1,9}$/.test(given)) return Number(given);
  throw invalidFlag(name, `must be a whole number, not ${JSON.stringify(given)}`);
}

/** Parses a duration such as `7d` or `12h` into milliseconds. */
export function duration(given: string, name: string): number {
  const ms = durationMs(given);
  if (ms !== undefined) return ms;
  throw invalidFlag(name, durationError(given) ?? '');
}

/** Parses a quantity such as `500M` or `1Gi` into bytes. */
export function bytes(given: string, name: string): number {
  if (isQuantity(given) && wholeUnits(given) >= 0) return wholeUnits(given);
  throw invalidFlag(name, `must be an amount such as 500M or 1Gi, not ${JSON.stringify(given)}`);
}

/** Parses a positive decimal number, such as `0.01`. */
export function positive(given: string, name: string): number {
  if (/^\d{1,6}(\.\d{1,6})?$/.test(given) && Number(given) > 0) return Number(given);
  throw invalidFlag(name, `must be a number above 0, not ${JSON.stringify(given)}`);
}

export function port(given: string, name: string): number {
  const value = wholeNumber(given, name);
  if (value > 0 && value < 65536) return value;
  throw invalidFlag(name, `must be from 1 to 65535, not ${given}`);
}

export function percent(given: string, name: string): number {
  const value = wholeNumber(given, name);
  if (value <= 100) return value;
  throw invalidFlag(name, `must be from 0 to 100, not ${given}`);
}

export function oneOf<const T extends string>(...values: T[]): Reader<T> {
  return (given, name) => {
    const value = values.find((each) => each === given);
    if (value !== undefined) return value;
    throw invalidFlag(name, `must be one of ${values.join(', ')}, not ${JSON.stringify(given)}`);
  };
}

export function subdomain(given: string, name: string): string {
  const problem = dnsSubdomainError(given);
  if (problem) throw invalidFlag(name, problem);
  return given;
}

/** Validates a Unix socket URL, such as `unix:///run/containerd/containerd.sock`. */
export function unixSocket(given: string, name: string): string {
  if (/^unix:\/\/\/./.test(given)) return given;
  throw invalidFlag(name, `must be unix:///path, not ${JSON.stringify(given)}`);
}

/** Parses a log archive location, such as `/srv/logs` or `s3://bucket/prefix`. */
export function archive(given: string, name: string): ArchiveLocation {
  const place = parseArchiveLocation(given);
  if (place) return place;
  throw invalidFlag(name, `must be an absolute path or s3://bucket/prefix, not ${JSON.stringify(given)}`);
}

/** Parses an OTLP endpoint URL. The error omits the value, because it may contain a password. */
export function logReceiver(given: string, name: string): URL {
  const url = otlpUrl(given);
  if (url) return url;
  throw invalidFlag(
    name,
    `must be an http or https URL without credentials; put credentials in the --${name}-headers file`,
  );
}

/** The `--task-cidr` value that lets the controllers allocate the node's range. */
export const automatic = 'auto';

/** Parses one IP address, or one per IP family (`10.0.0.7,fd00::7`), into canonical form. */
export function addresses(given: string, name: string): string[] {
  const all = given.split(',').map((each) => canonicalAddress(each.trim()));
  const families = all.map(familyOf);
  if (all.length === 1 || (all.length === 2 && families.every(Boolean) && families[0] !== families[1]))
    return all;
  throw invalidFlag(
    name,
    `must be one IP address, or one IPv4 and one IPv6 address, not ${JSON.stringify(given)}`,
  );
}

/**
 * Parses a flag value that is a CIDR (`10.1.0.0/16`), an IPv4 and an IPv6 CIDR, or `auto`. Returns the CIDRs
 * in canonical form, and `auto` unchanged.
 */
export function taskRange(given: string, name: string): string {
  if (given === automatic) return given;
  try {
    return parseRanges(given).map(rangeText).join(',');
  } catch (error) {
    throw invalidFlag(name, `${(error as Error).message}, or ${automatic}`);
  }
}

/** Parses a list of host paths in the form `/path[:rw],…`. */
export function allowedPaths(given: string, name: string): AllowedPath[] {
  const paths = parseAllowedPaths(given);
  if (paths) return paths;
  throw invalidFlag(
    name,
    `must be a list of absolute paths, such as /data (read-only) or /data:rw (writable), not ${JSON.stringify(given)}`,
  );
}

/** Parses resource amounts such as `cpu=2,memory=1Gi` into canonical quantities. */
export function amounts(given: string, name: string): Record<string, string> {
  return Object.fromEntries(pairs(given, name).map(([key, amount]) => [key, canonicalQuantity(amount)]));
}

/**
 * Parses a bandwidth, such as `10G`. The unit depends on the flag: bits per second for the network, and bytes
 * per second for the disk.
 */
export function rate(given: string, name: string): string {
  const problem = rateProblem(given);
  if (problem) throw invalidFlag(name, `${problem}, not ${JSON.stringify(given)}`);
  return canonicalQuantity(given);
}

/** Parses labels, such as `zone=a,disk=ssd`. */
export function labels(given: string, name: string): Record<string, string> {
  const all = pairs(given, name);
  for (const [key, value] of all) {
    const problem = qualifiedNameError(key) ?? labelValueError(value);
    if (problem) throw invalidFlag(name, `${key}=${value}: ${problem}`);
  }
  return Object.fromEntries(all);
}

/** Parses taints, such as `gpu:NoSchedule,team=a:NoExecute`. */
export function taints(given: string, name: string): Taint[] {
  return list(given).map((text) => {
    const [, key = '', value, effect] =
      /^([^=:]+)(?:=([^:]*))?:(NoSchedule|PreferNoSchedule|NoExecute)$/.exec(text) ?? [];
    const problem = effect
      ? (qualifiedNameError(key) ?? labelValueError(value ?? ''))
      : 'must have the form name[=value]:effect';
    if (problem) throw invalidFlag(name, `${JSON.stringify(text)}: ${problem}`);
    return { key, effect: effect as Taint['effect'], ...(value === undefined ? {} : { value }) };
  });
}

function pairs(given: string, name: string): [string, string][] {
  return list(given).map((pair) => {
    const at = pair.indexOf('=');
    if (at <= 0) throw invalidFlag(name, `must be a list of name=value pairs, not ${JSON.stringify(pair)}`);
    return [pair.slice(0, at), pair.slice(at + 1)];
  });
}

function invalidFlag(name: string, problem: string): ApiError {
  return new ApiError('BadRequest', `--${name}: ${problem}`);
}
